// The engine of the live page: it passes input on to the laboratory in WebAssembly (browser.h), and keeps its runs.
const MEMBER_ACTIONS = 5; // a member's menu has this many, and then "more"
const USUAL_SPEED = 0.2, FILE_SIZE_MAX = 2 << 20, FIRST_LESSON = "why-consensus";
const KEYS = { Enter: 10, ...Object.fromEntries(["ArrowUp", "ArrowDown", "ArrowLeft", "ArrowRight", "Home", "End", "PageUp", "PageDown",
                                                 "Backspace"].map((key, i) => [key, 0x200000 + i])) }; // tui/screen/input.h
const encoder = new TextEncoder(), decoder = new TextDecoder();
let wasm, fixed, state;
let isHeld = false;      // time waits while something in the ring is pressed
let usesKeys = false;    // the selected member matters only to users of the keyboard
let isUntouched = true;  // nothing was done since the page or a link was opened, so there is nothing to keep
let owner = null;        // the lesson whose stored progress is on the screen

// ---- WebAssembly ----

function bytesOf(base64) {
  const letters = atob(base64), bytes = new Uint8Array(letters.length);
  for (let i = 0; i < bytes.length; i++) bytes[i] = letters.charCodeAt(i);
  return bytes;
}

const memory = () => new Uint8Array(wasm.memory.buffer);
const stringAt = at => decoder.decode(memory().subarray(at, memory().indexOf(0, at)));

function handOver(bytes) {
  const at = wasm.mem_alloc(bytes.length);
  memory().set(bytes, at);
  return at;
}
const handOverText = text => handOver(encoder.encode(`${text}\0`));
const call = (verb, argument = "") => JSON.parse(stringAt(wasm.port_call(handOverText(`${verb} ${argument}`))));

function addFile(path, content) {
  const bytes = typeof content === "string" ? encoder.encode(content) : content;
  wasm.port_add_file(handOverText(path), handOver(bytes), bytes.length);
  return path;
}

const system = {
  page_attempt(_, run, context) {
    try {
      wasm.__indirect_function_table.get(run)(context);
      return true;
    } catch {
      return false;
    }
  },
  page_download: (name, at, size) => download(stringAt(name), memory().slice(at, at + size)),
  clock_time_get(_, precision, at) {
    new DataView(wasm.memory.buffer).setBigUint64(at, BigInt(Math.round(performance.now() * 1e6)), true);
    return 0;
  },
  environ_sizes_get(count, size) {
    for (const at of [count, size]) memory().fill(0, at, at + 4);
    return 0;
  },
};

async function load() {
  const absent = name => () => { throw new Error(`${name} is not available in a browser`); };
  const functions = new Proxy(system, { get: (known, name) => known[name] ?? absent(name) });
  wasm = (await WebAssembly.instantiate(bytesOf(data.code), new Proxy({}, { get: () => functions }))).instance.exports;
  wasm._initialize();
}

// ---- acting ----

// Free play offers the paper's figures, and the page of a first visit offers free play.
function shortcuts(moment) {
  if (!state.lesson) return ["6", "7", "8 (c)"].map(number => [filled(words.figure, { number }), "", () => pose(`figure ${number}`)]);
  return moment.page.isLarge && state.buttons.length === 1 && !state.plays ? [[words.experiment, "", () => turnTo(() => opened(""))]] : [];
}

function redraw() {
  const moment = momentOf(state.moment), looks = { Enter: "main", S: "main", L: state.lesson ? "" : "main", PgUp: "aside", Backspace: "aside" };
  Object.assign($("notice"), { hidden: !state.said, className: state.isBad ? "bad" : "" });
  $("said").textContent = state.said;
  $("stop").hidden = !state.searches;
  draw(moment, { ...state, speed: state.speed / USUAL_SPEED, texts: [...moment.page.texts, ...(state.actionsLeft ? [["dim", state.actionsLeft]] : [])],
                 selected: usesKeys ? state.selected : null,
                 said: state.searches ? "" : state.said, explained: moment.messages.find(message => message.number === state.explained),
                 buttons: [...state.buttons.map(([text, key, line]) => [text, looks[key] ?? "", () => perform(line)]), ...shortcuts(moment)] });
  if (!$("answers").hidden) update($("answers"), [moment.members, moment.page.texts], answers);
  $("heal").hidden = moment.members.every(member => member.cut.length === 0);
  $("branch").hidden = state.branches === 1;
  update($("branch"), [state.branch, state.branches], () => [filled(words.branch, { number: state.branch, count: state.branches })]);
}

let frame = 0;
function show(answer) {
  const since = performance.now(), endsTask = state?.moment[1].isTask && !answer.moment[1].isTask;
  state = answer;
  redraw();
  if (endsTask && document.activeElement.matches(".target")) document.activeElement.blur(); // Enter goes on
  cancelAnimationFrame(frame);
  if (state.plays || state.searches) frame = requestAnimationFrame(() => advance(performance.now() - since));
}

function advance(passed) {
  const waits = isHeld || $("dialog").open, wasBusy = state.plays || state.searches;
  show(waits ? state : call("advance", Math.round(Math.min(passed, 100) * 1e6)));
  if (wasBusy && !state.plays && !state.searches) keep();
}

function act(verb, argument) {
  isUntouched = false;
  if (location.hash) history.replaceState(null, "", location.href.split("#")[0]);
  show(call(verb, argument));
  if (state.command === "lesson" && !state.failed && !state.cover) owner = null;
  keep();
  if (state.prompt !== undefined) perform(`${state.prompt.trim()} `);
  ({ help: showHelp, lessons: showLessons, rules: showRules, summary: () => showTab("summary"), questions: () => showTab("answers") })[state.cover]?.();
}

function showTab(name) {
  openTab(name);
  if (name === "answers") $(name).scrollTop = 0;
  redraw();
  $(name).scrollIntoView({ block: "nearest" });
}

// A line that ends in a space is still to be completed (menu.h).
function perform(line) {
  $("dialog").close();
  if (line === "save ") return showSave();
  if (line === "joint ") return showJoint();
  if (line === "timeouts ") return showTiming();
  if (!line.endsWith(" ")) return act("do", line);
  const isGap = line.includes("= ");
  $("command").value = isGap ? line.trim() : line.trimStart();
  $("command").focus();
  if (isGap) $("command").selectionStart = $("command").selectionEnd = line.indexOf("= ") + 1;
}

function warn(said) {
  show({ ...state, said, isBad: true });
}

// ---- progress and links ----

function checksumOf(text) {
  return [...text].reduce((sum, letter) => Math.imul(sum ^ letter.charCodeAt(0), 16777619) >>> 0, 2166136261).toString(36);
}

// Pages that begin with different lessons each remember their own last one.
const LAST = `last ${checksumOf(JSON.stringify([data.lesson, data.run]))}`;
let hasWarnedOfStorage = false;

// A run replaces stored progress only if it continues that, or if the user has asked to start over. Any other, such as
// that of a link, has a place of its own, under a name that no lesson can have.
const VISIT = "/";

function keep() {
  if (isUntouched) return;
  if (owner !== state.lesson) owner = stored(`run ${state.lesson}`) === undefined ? state.lesson : null;
  const isKept = stored(`run ${owner ?? VISIT}`, call("text", "all").text) !== undefined;
  stored(LAST, owner ?? VISIT);
  if (state.isSolved) stored(`done ${state.lesson}`, true);
  if (!isKept && !hasWarnedOfStorage) warn(words.noStorage);
  hasWarnedOfStorage ||= !isKept;
}

function visited(verb, path, content) {
  const answer = call(verb, addFile(path, content));
  if (!answer.failed) owner = null;
  return answer;
}

function begun(name) {
  owner = name;
  return call("open", name);
}

// Resumes the lesson from its stored progress.
function opened(name) {
  const run = stored(`run ${name}`), answer = typeof run === "string" && visited("resume", "run", run);
  if (name === VISIT) return answer && !answer.failed ? answer : opened("");
  if (!answer || answer.failed || answer.lesson !== name) return begun(name);
  owner = name;
  return answer;
}

function linkTo(text) {
  const letters = Array.from(encoder.encode(text), byte => String.fromCharCode(byte)).join("");
  const code = btoa(letters).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
  return `${location.href.split("#")[0]}#run=${code}.${checksumOf(code)}`;
}

// Nothing is kept of a link until the user acts, so merely looking at it costs no progress.
function follow(address) {
  const [, lesson] = address.match(/#lesson=([\w-]*)$/) ?? [], [, code, checksum] = address.match(/#run=([\w-]+)\.(\w+)$/) ?? [];
  if (lesson === undefined && !(code && checksum === checksumOf(code) && code.length % 4 !== 1)) return warn(words.damagedLink);
  keep();
  isUntouched = true;
  show(!code ? opened(fixed.lessons.find(known => !known.path && String(known.number) === lesson)?.name ?? lesson)
              : visited("follow", "run", bytesOf(code.replaceAll("-", "+").replaceAll("_", "/"))));
}

function turnTo(open) {
  $("dialog").close();
  keep();
  show(open());
  act("look");
}

// ---- files ----

function download(name, content) {
  const href = URL.createObjectURL(new Blob([content], { type: "application/octet-stream" }));
  make("a", { href, download: /\.(lab|csv|txt)$/.test(name) ? name : `${name}.lab` }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60000);
}

const contentOf = async file => new Uint8Array(await file.slice(0, FILE_SIZE_MAX).arrayBuffer());

function pickFiles(attributes, use) {
  const input = make("input", { type: "file", hidden: "", ...attributes, onchange: () => use([...input.files]) });
  $("dialog").append(input);
  input.click();
}

// Returns the lesson's name; nothing if it has a mistake.
function addLesson(name, content) {
  fixed = call("own", addFile(`own/${name}`, content));
  if (fixed.error) warn(fixed.error);
  return fixed.added;
}

async function openFile([file]) {
  const content = await contentOf(file);
  $("dialog").close();
  if (!file.name.endsWith(".lesson")) return turnTo(() => visited("resume", file.name, content));
  const name = addLesson(file.name, content);
  if (!name) return;
  stored("lessons", { ...stored("lessons"), [file.name]: Array.from(content) });
  turnTo(() => { owner = null; return call("open", name); });
}

// A spreadsheet would run a cell that begins like a formula.
const csvOf = rows => "\ufeff" + rows.map(cells => cells.map(cell =>
  `"${cell.replace(/^(?=\s*[=+\-@\t\r]|\d+\/\d+$)/, "'").replaceAll('"', '""')}"`).join(",") + "\r\n").join("");

// `homework` is what --lesson is to the terminal's --grade. Its own file may lie among the runs.
async function grade(files, homework = fixed.lessons.find(lesson => lesson.name === state.lesson && lesson.isHomework)?.name ?? "") {
  const all = fixed.lessons.filter(lesson => lesson.isHomework), ownPath = all.find(lesson => lesson.name === homework)?.path;
  const choice = make("select", { "aria-label": words.homework, onchange: () => grade(files, choice.value) }, make("option", { value: "" }, words.anyHomework),
                      ...all.map(({ name, title }) => make("option", { value: name }, title)));
  choice.value = homework;
  const isWork = file => !/(^|\/)(\.|__MACOSX\/)/.test(nameOf(file)) && `own/${nameOf(file)}` !== ownPath;
  const nameOf = file => file.webkitRelativePath.replace(/^[^/]*\//, "") || file.name;
  const rows = [], table = make("table", {}, make("tr", {}, ...fixed.columns.map(text => make("th", {}, text)))), sum = paragraph("", "…");
  const saving = make("button", { onclick: () => download("grades.csv", csvOf([fixed.columns, ...rows.map(row => row.cells)])) }, words.saveTable);
  showDialog(words.gradeFolder, [choice, make("div", { class: "scrolls" }, table), make("div", { class: "row" }, sum, saving)]);
  for (const file of files.filter(isWork).sort((a, b) => nameOf(a).localeCompare(nameOf(b)))) {
    addFile("file", await contentOf(file));
    for (const row of call("grade", homework).rows) {
      row.cells[0] = nameOf(file);
      rows.push(row);
      table.append(make("tr", {}, ...row.cells.map((cell, i) => make("td", { class: i !== 2 ? "" : row.hasPassed ? "good" : "bad" }, cell))));
    }
  }
  sum.textContent = filled(words.gradeSum, { passed: rows.filter(row => row.hasPassed).length, all: rows.length });
}

// ---- dialogs ----

// Opens a dialog. With `near`, it is a menu beside that element.
function showDialog(heading, content, near) {
  const dialog = $("dialog");
  const closing = make("button", { "aria-label": words.close, onclick: () => dialog.close() }, "✕");
  dialog.replaceChildren(make("div", {}, make("h2", {}, make("span", { id: "heading" }, heading), closing), ...content));
  dialog.className = near ? "menu" : "";
  dialog.style.margin = "";
  if (!dialog.open) dialog.showModal();
  dialog.querySelector("input, .items button:enabled")?.focus();
  if (near) placeMenu(near);
}

function placeMenu(near) {
  const dialog = $("dialog"), box = near.getBoundingClientRect();
  const isBelow = near.matches("button"), within = (wanted, room) => `${Math.max(4, Math.min(wanted, room - 4))}px`;
  dialog.style.margin = `${within(isBelow ? box.bottom + 4 : box.top, innerHeight - dialog.offsetHeight)} 0 0 ` +
                        within(isBelow ? box.left : box.right + 4, innerWidth - dialog.offsetWidth);
}

const itemsOf = (look, items) => make("div", { class: `items ${look}` }, ...items.map(([text, note, onclick]) =>
  make("button", onclick ? { onclick } : { disabled: "", title: words.forbidden }, make("span", {}, text), make("kbd", {}, note))));

// Hides all but the first items behind a button. Their keys still work.
function foldItems(list, count, onUnfold) {
  const folded = [...list.children].slice(count);
  if (folded.length === 0) return;

  const more = make("button", { class: "more", onclick() {
    for (const item of folded) item.hidden = false;
    more.remove();
    onUnfold();
    folded[0].focus();
  } }, words.more);
  for (const item of folded) item.hidden = true;
  list.append(more);
}

function showMenu(target, near) {
  const { heading, details, items } = call("menu", target), isMember = target.startsWith("S");
  const rows = items.map(([text, key, line, isAllowed]) => isAllowed ? [text, key, () => perform(line)] : [text, ""]);
  if (isMember) rows.sort((a, b) => b.length - a.length); // what the task forbids has no action, and goes last

  const list = itemsOf(target && target !== "behaviour" ? "" : "wide", rows);
  if (isMember) foldItems(list, MEMBER_ACTIONS, () => placeMenu(near));
  showDialog(heading, [paragraph(isMember || !target ? "dim" : "", details), list], near);
}

function showLessons() {
  const choose = (name, open) => () => turnTo(() => open(name));
  const reopened = name => { const answer = opened(name); return answer.isSolved ? begun(name) : answer; };
  const item = ({ number, title, name, path, isHomework }) => [path ? title : `${number}. ${title}`,
                                                         stored(`done ${name}`) ? "✓" : stored(`run ${name}`) ? words.begun : "",
                                                         choose(name, isHomework ? opened : reopened)];
  const group = (heading, belongs) => fixed.lessons.some(belongs) ? [make("h3", {}, heading), itemsOf("wide", fixed.lessons.filter(belongs).map(item))] : [];
  const current = fixed.lessons.find(lesson => lesson.name === state.lesson)?.title ?? words.experiment;
  showDialog(words.title, [...group(words.ownLessons, lesson => lesson.path), ...group(words.lessons, lesson => !lesson.path && !lesson.isHomework),
                           ...group(words.homework, lesson => !lesson.path && lesson.isHomework), make("h3", {}, words.cluster),
                           itemsOf("wide", [[words.experiment, "", choose("", opened)],
                                            [`${words.fromStart}: ${current}`, "", choose(state.lesson, begun)],
                                            ...(stored(`run ${VISIT}`) ? [[words.visit, "", choose(VISIT, opened)]] : [])])]);
}

const isRuleOn = number => (state.rulesOff >> number & 1) === 0;

function ruleRow([name, text], number) {
  const box = make("input", { type: "checkbox", onchange: () => act("do", `rule ${name} ${box.checked ? "on" : "off"}`) });
  box.checked = isRuleOn(number);
  return make("div", { class: "row" }, make("label", {}, box, make("b", {}, name), ` ${text}`),
              make("button", { "aria-label": `${words.find} ${name}`, onclick: () => perform(`find ${name}`) }, words.find));
}

// A topic is open if one of its rules is off.
function showRules() {
  const section = (title, isOpen, rows) => make("details", isOpen ? { open: "" } : {}, make("summary", {}, title), ...rows);
  const topics = fixed.topics.map(topic => {
    const numbers = [...fixed.rules.keys()].filter(i => fixed.rules[i][2] === topic);
    return section(topic, !numbers.every(isRuleOn), numbers.map(i => ruleRow(fixed.rules[i], i)));
  });
  const definitions = properties.map(([name, text]) => make("p", { class: "dim" }, make("b", {}, name), ` ${text}`));
  showDialog(words.rules, [paragraph("dim", words.rulesHow), ...topics, section(words.properties, false, definitions)]);
}

function showJoint() {
  const boxes = momentOf(state.moment).members.map((_, i) => make("input", { type: "checkbox", value: `S${i + 1}` }));
  const change = () => perform(`joint ${boxes.filter(box => box.checked).map(box => box.value).join(",")}`);
  showDialog(words.joint, [paragraph("dim", words.jointHow), ...boxes.map(box => make("label", {}, box, box.value)),
                           make("button", { class: "main", onclick: change }, words.ok)], $("cluster"));
}

function showSave() {
  const name = make("input", { value: state.lesson || "run", "aria-label": words.saveHow });
  const save = event => { event.preventDefault(); perform(`save ${name.value.trim() || "run"}`); };
  showDialog(words.save, [paragraph("dim", words.saveHow), make("form", { class: "row", onsubmit: save }, name, make("button", { class: "main" }, words.save))]);
  name.select();
}

function showLink() {
  const link = make("input", { readonly: "", value: linkTo(call("text").text), "aria-label": words.share });
  const copy = event => { link.select(); if (document.execCommand("copy")) event.target.textContent = words.copied; };
  showDialog(words.share, [paragraph("dim", words.shareHow), make("div", { class: "row" }, link, make("button", { class: "main", onclick: copy }, words.copy))]);
  link.select();
}

function forget() {
  Object.keys(localStorage).filter(key => key.startsWith("raft-lab ")).forEach(key => localStorage.removeItem(key));
  isUntouched = true;
  location.reload();
}

function showFiles() {
  const confirm = () => showDialog(words.forget, [paragraph("", words.forgetSure), make("button", { onclick: forget }, words.forget)], $("files"));
  showDialog(words.files, [itemsOf("wide", [[words.share, "", showLink], [words.save, "S", showSave], [words.open, "", () => pickFiles({}, openFile)],
    [words.gradeFolder, "", () => pickFiles({ webkitdirectory: "" }, grade)], [words.gradeFiles, "", () => pickFiles({ multiple: "" }, grade)],
    [words.forget, "", confirm]])], $("files"));
}

function showHelp() {
  const rows = fixed.commands.map(([keys, name, rest, text]) => make("tr", {}, make("th", {}, keys), make("td", {}, `${name} ${rest}`), make("td", {}, text)));
  showDialog(words.help, [paragraph("", words.helpHow), make("div", { class: "scrolls" }, make("table", {}, ...rows)), make("pre", {}, fixed.conditions)]);
}

// ---- input ----

const pressing = key => () => act("key", KEYS[key] ?? key.codePointAt(0));
const engine = {
  isLive: true, perform, redraw: () => state && redraw(), start: pressing("Home"), back: pressing("ArrowLeft"), play: pressing(" "), step: pressing("ArrowRight"),
  seek(event) {
    if (state.plays) call("do", "play");
    act("do", `to ${event}`);
  },
  choose: choice => act("choose", choice + 1),
  setSpeed: speed => act("do", `speed ${Number((speed * USUAL_SPEED).toFixed(2))}`),
  touch(layer, name, target) {
    if (layer === "links") return act("do", `${target.parentNode.matches(".cut") ? "heal" : "cut"} ${name}`);
    if (target.tabIndex === 0) act("do", `${layer === "members" ? "select" : "pick"} ${name}`);
    showMenu(name, target);
  },
  press(key) {
    if (key === "Escape") act(state.searches ? "stop" : "look");
    if (!KEYS[key] && [...key].length > 1) return false;
    usesKeys ||= /^[1-7a-zA-Z]$/.test(key) && !Object.values(VIEWS).includes(key) && momentOf(state.moment).page.choices.length === 0;
    if ("<>".includes(key)) $("scroller").scrollLeft += (key === "<" ? -.25 : .25) * $("scroller").clientWidth;
    if (key !== "q") pressing(key)();
    return true;
  },
};

function setLanguage(tag) {
  speak(fixed = call("language", tag));
  $("language").textContent = words.language.startsWith("zh") ? "English" : "中文";
  $("command").placeholder = words.command;
}

function switchLanguage() {
  setLanguage(words.language === "en" ? "zh" : "en");
  stored("language", words.language);
  show(call("look"));
}

function listen() {
  const typed = [];
  let recalled = 0;
  Object.entries({ lessons: showLessons, rules: showRules, files: showFiles, help: showHelp, change: pressing("n"), heal: pressing("h"),
                   branch: pressing("B"), cluster: () => showMenu("", $("cluster")), stop: () => act("stop"),
                   language: switchLanguage, pose: showEditor, behaviour: () => showMenu("behaviour", $("behaviour")),
  }).forEach(([id, action]) => { $(id).onclick = action; });
  $("prompt").onsubmit = event => {
    const line = $("command").value.replace(/^[\s:：]+|\s+$/g, "");
    event.preventDefault();
    $("command").value = "";
    $("command").blur();
    if (!line) return;
    recalled = typed.push(line);
    if (/^\S*#(run|lesson)=/.test(line)) follow(line); else if (/^(figure|logs) /.test(line)) pose(line); else act("do", line);
  };
  $("command").onkeydown = event => {
    const move = { ArrowUp: -1, ArrowDown: 1 }[event.key];
    if (event.key === "Escape") $("command").blur();
    if (!move) return;
    event.preventDefault();
    $("command").value = typed[recalled = Math.max(0, Math.min(typed.length, recalled + move))] ?? "";
  };
  $("dialog").onclick = event => { if (event.target === $("dialog")) $("dialog").close(); };
  $("dialog").onkeydown = event => {
    const item = [...$("dialog").querySelectorAll(".menu kbd")].find(key => key.textContent === event.key);
    if (item && !event.ctrlKey && !event.metaKey) { event.preventDefault(); event.stopPropagation(); item.click(); }
  };
  $("ring").onpointerdown = () => { isHeld = true; };
  document.onpointerup = document.onpointercancel = () => setTimeout(() => { isHeld = false; }, 50);
  window.onhashchange = () => location.hash && follow(location.hash);
  window.onpagehide = keep;
  document.onvisibilitychange = () => window.onpagehide?.(); // a phone may end a hidden page without any further event
}

load().then(() => {
  document.body.classList.add("is-live");
  for (const [path, text] of [...data.files].sort()) addFile(path, text);
  setLanguage(stored("language") ?? data.language ?? navigator.language);
  show(call("look"));
  for (const [name, bytes] of Object.entries(stored("lessons") ?? {})) addLesson(name, Uint8Array.from(bytes));
  for (const [path, text] of data.files) if (path.startsWith("own/")) addLesson(path.slice("own/".length), text);
  listen();
  const last = stored(LAST), first = fixed.lessons.find(lesson => lesson.name === FIRST_LESSON)?.name;
  show(last === undefined && data.run ? visited("resume", "run", data.run) : opened(last ?? data.lesson ?? first ?? ""));
  if (location.hash) follow(location.hash);
}).catch(error => { $("title").textContent = `The laboratory cannot start in this browser: ${error.message}`; });
