"use strict";
// Draws scenes (scene.h), with ring.js, and passes input on to `engine`, which live.js or recording.js defines.
// Texts reach the document only as text nodes and attribute values, never as markup.
const $ = id => document.getElementById(id);
const data = JSON.parse($("recording").textContent);
const COLOURS = ["#9ec5f2", "#f7cd72", "#9fd9a4", "#e9aedb", "#8fdcd6", "#f5ab8b", "#c3b5f5", "#d5e07c", "#cfc6ba"];
const SPEEDS = [0.1, 0.25, 0.5, 1, 2.5, 5, 10, 25, 50];
const CELLS = 12; // so many entries are seen without scrolling
const VIEWS = { projector: "j", variables: "f", properties: "e" }; // what can be switched on and off, with its key
const VARIABLES = ["currentTerm", "votedFor", "commitIndex", "lastApplied", "nextIndex", "matchIndex"];
const SVG_TAGS = ["g", "circle", "line", "rect", "text", "path"];
const calm = matchMedia("(prefers-reduced-motion: reduce)");
let words, properties, summary;

// An attribute whose value is a function is a handler.
function make(tag, attributes, ...children) {
  const element = SVG_TAGS.includes(tag) ? document.createElementNS($("ring").namespaceURI, tag) : document.createElement(tag);
  for (const [name, value] of Object.entries(attributes))
    if (typeof value === "function") element[name] = value; else element.setAttribute(name, value);
  element.append(...children);
  return element;
}
const paragraph = (look, text) => make("p", { class: look }, text);
const filled = (text, values) => text.replace(/\{(\w+)\}/g, (whole, name) => values[name] ?? whole);
const seconds = time => `${(time / 1000).toFixed(3)} s`;
const colourOf = term => COLOURS[(term + COLOURS.length - 1) % COLOURS.length];
const watched = moment => moment.messages.filter(message => !message.routine || moment.page.heartbeats);

// Unpacks a scene. `part` resolves a reference to a shared object, as recordings use them.
function momentOf([time, page, rest, members, messages, timers], part = whole => whole) {
  return { time, timers, page: part(page), rest: part(rest), members: members.map(part), messages: messages.map(part) };
}

// Builds the children anew only if what they show has changed, so that focus, selections and clicks survive.
function update(element, shown, build) {
  const key = JSON.stringify([words.language, shown]);
  if (element.shown === key) return;
  const hadFocus = element.contains(document.activeElement);
  element.shown = key;
  element.replaceChildren(...build());
  if (hadFocus) element.querySelector("button")?.focus();
}

// Keeps one group for each item of a layer. It has a picture, and above that a lasting shape that takes clicks.
function drawLayer(layer, items, shape, drawItem) {
  const unused = new Map([...layer.children].map(group => [group.dataset.name, group]));
  for (const [name, item] of items) {
    let group = unused.get(name);
    if (!group) {
      const target = make(shape, { class: "target", onclick: () => engine.touch(layer.id, name, target) });
      if (engine.isLive || layer.id === "messages") target.setAttribute("role", "button");
      group = layer.appendChild(make("g", { "data-name": name }, make("g", { "aria-hidden": true }), target));
    }
    unused.delete(name);
    drawItem(item, group, ...group.children);
  }
  unused.forEach(group => group.remove());
}

function set(element, attributes) {
  for (const [name, value] of Object.entries(attributes))
    if (element.getAttribute(name) !== String(value)) element.setAttribute(name, value);
}

// ---- logs and variables ----

const mark = (part, text = "") => make("span", { class: `mark ${part}`, "data-part": part }, text);
const nameCell = (member, i, hasLetter) => make("th", { class: member.look }, `S${i + 1}${member.look === "leader" ? "★" : ""}`,
                                                hasLetter && i > 0 ? make("small", {}, ` (${"abcdef"[i - 1]})`) : "");

// A column shows the indexes from `first` to `index`. If those are several, it has their number in place of a command.
function cellOf(member, [next, match], [first, index]) {
  const [term, command, look] = member.log[index - member.from] ?? [0], text = first < index ? `×${index - first + 1}` : command;
  const marks = Object.entries({ commit: member.commit, match, next }).filter(([, at]) => at === index).map(([part]) => mark(part));
  if (first === 1 && member.commit === 0 && member.look !== "down") marks.push(make("span", { class: "mark commit zero", "data-part": "commit" }));
  if (term === 0) return make("td", {}, index < member.first ? mark("snapshot", "·") : "", ...marks);
  return make("td", {}, make("div", { class: `entry ${look}${first < index ? " folded" : ""}`, style: `--term: ${colourOf(term)}`, title: text, "data-part": look === "known" ? look : "" },
                             make("b", {}, term), make("span", {}, text)), ...marks);
}

// A log that ends before the newest cells must not look empty.
function cellsOf(member, progress, columns) {
  const cells = columns.map(column => cellOf(member, progress, column));
  if (member.last > 0 && member.last < columns.at(-1 - CELLS)?.[0])
    cells.at(-2).append(make("span", { class: "ends" }, filled(words.logEnds, { index: member.last })));
  return cells;
}

// Returns the first and the last index of each column.
function columnsOf(first, last, folds) {
  const columns = [], ends = new Map(folds);
  for (let index = first; index <= last; index = columns.at(-1)[1] + 1) columns.push([index, ends.get(index) ?? index]);
  return columns;
}

function columnHeading([first, last], committed) {
  return make("th", {}, first, last <= committed ? mark("committed", "✓") : "", first < last ? make("div", {}, `–${last}`) : "");
}

// Short logs have wider cells, and a projector folds long ones. After the last entry there is one more cell, for nextIndex.
function drawLogs({ members, rest, page }) {
  const first = members[0].from, longest = Math.max(...members.map(member => member.last));
  const folds = page.views.projector && longest > CELLS ? rest.folds : [], used = columnsOf(first, longest, folds).length;
  const cells = [5, 8].find(count => count >= used) ?? CELLS;
  const columns = columnsOf(first, longest + 1 + Math.max(0, cells - used), folds), scroller = $("scroller");
  const followsEnd = scroller.scrollLeft + scroller.clientWidth >= scroller.scrollWidth - 4;
  const headings = () => columns.map(column => columnHeading(column, rest.committed));
  update($("logs"), [members, rest.progress, rest.committed, page.hasLetters, columns], () => [make("tr", {}, make("th", {}, first > 1 ? "…" : words.log), ...headings()),
    ...members.map((member, i) => make("tr", {}, nameCell(member, i, page.hasLetters), ...cellsOf(member, rest.progress[i] ?? [], columns)))]);
  set($("facts"), { style: `--screens: ${columns.length / (cells + 1)}; --rows: ${members.length}` });
  if (followsEnd) scroller.scrollLeft = scroller.scrollWidth;
}

function variableRows({ members, rest }) {
  const heading = name => make("th", {}, ...name.split(/(?=[A-Z])/).flatMap(word => [word, make("wbr", {})]));
  const values = (member, i) => [...member.variables, ...rest.progress[i] ?? ["", ""]].map(value => make("td", {}, value));
  return [make("tr", {}, make("th", {}), ...VARIABLES.map(heading)), ...members.map((member, i) => make("tr", {}, nameCell(member, i), ...values(member, i)))];
}

function legend() {
  const item = (look, text) => make("li", {}, make("span", { class: look, style: `--term: ${colourOf(1)}` }), text);
  return [item("entry known", words.known), item("entry committed", words.committed), item("entry open", words.uncommitted), item("entry unstored", words.unstored),
          item("mark commit", "commitIndex"), item("mark match", "matchIndex"), item("mark next", "nextIndex")];
}

// ---- the side panels ----

// The list scrolls to the rules that have fired, except while mere heartbeats are playing. If they are too far apart,
// rules between them are folded.
function drawSummary({ fired, firedBy }, follows) {
  const list = $("summary"), before = list.shown;
  update(list, [fired, firedBy, list.hidden, follows], () => summary.flatMap(([box, text], i) => [...(box === summary[i - 1]?.[0] ? [] : [make("h3", {}, box)]),
    fired.includes(i) ? make("p", { class: "fired" }, make("b", {}, `▶ ${firedBy} `), text) : paragraph("", text)]));
  const lit = list.shown === before ? [] : [...list.querySelectorAll(".fired")];
  if (!follows || lit.length === 0) return;

  const spare = () => list.clientHeight - (lit.at(-1).offsetTop + lit.at(-1).offsetHeight - lit[0].offsetTop);
  for (let rule = lit[0]; spare() < 0 && rule !== lit.at(-1); rule = rule.nextSibling) rule.classList.toggle("folded", rule.matches("p:not(.fired)"));
  list.scrollTop = lit[0].offsetTop - Math.max(0, spare() / 2);
}

// Without a name, this closes the side panel.
function openTab(name) {
  document.body.classList.toggle("has-side", Boolean(name));
  for (const tab of document.querySelectorAll("#tabs [value]")) {
    tab.ariaPressed = tab.value === name;
    $(tab.value).hidden = tab.value !== name;
  }
}

// Shows the next (1) or the previous (-1) screenful of the side panel. Returns false if there is none.
function turnSide(direction) {
  const panel = document.querySelector("#side > :not([hidden])");
  if (!panel) return false;

  const before = panel.scrollTop;
  panel.scrollTop += direction * .9 * panel.clientHeight;
  return panel.scrollTop !== before;
}

function showViews(views) {
  if (views.projector && !look.contains("is-projected")) openTab();
  look.toggle("is-projected", Boolean(views.projector));
  $("variables").hidden = !views.variables;
  $("properties").classList.toggle("unasked", !views.properties);
  for (const button of document.querySelectorAll("[data-view]")) button.ariaPressed = Boolean(views[button.dataset.view]);
}

// ---- the text on a projector ----

// While the page has nothing to say, a projector tells what the chosen message will do or, if time runs, the last event.
function textsOf({ page, rest }, { texts, explained, plays }) {
  if (!page.views.projector || !page.isIdle || page.isLarge) return texts;
  if (explained && !plays) return [["", `${explained.name}: ${explained.why}`]];
  return rest.hasNews && rest.notes.length > 0 ? [["", rest.notes[0][1]]] : texts;
}

// Gives the text the largest size at which it fits its place. If it is too long even for the smallest, its end is shown,
// where the task and its hint are.
function fitText(isProjected) {
  const covered = isProjected ? Math.max(0, $("notice").offsetHeight - $("remote").offsetHeight) : 0; // by a notice of several lines
  const page = $("page"), key = JSON.stringify([isProjected, covered, $("texts").shown, $("buttons").shown, page.offsetWidth, innerHeight]);
  if (page.fittedTo === key) return;
  page.fittedTo = key;
  Object.assign(page.style, { fontSize: "", marginBottom: `${covered}px` });
  if (!isProjected) return;

  for (const size of [1.7, 1.5, 1.3, 1.15, 1]) {
    page.style.fontSize = `${size}rem`;
    if (page.scrollHeight <= page.clientHeight) break;
  }
  page.scrollTop = page.scrollHeight;
}

function modeLabel([text, undo, startsOver]) {
  if (!undo || !engine.isLive) return make("span", {}, text);
  return make("button", { title: startsOver ? words.endModeAnew : words.endMode, onclick: () => engine.perform(undo) }, text, startsOver ? "↺" : "✕");
}

// On a phone, a question's choices, and then its answer, may be below the edge.
let revealed = {};
function revealChoices({ title, choices }) {
  const isNewPage = title !== revealed.title, asks = choices.length > 0;
  if (isNewPage) document.querySelector("main").scrollTop = 0;
  if (isNewPage ? asks : asks !== revealed.asks) $("buttons").scrollIntoView({ block: "nearest" });
  revealed = { title, asks };
}

// A property has a tick only if it is neither broken nor in doubt.
function propertyItem(i, why, doubt) {
  const [name, definition] = properties[i], holds = !why && !doubt;
  return make("li", { class: why ? "bad" : doubt ? "doubted" : "", title: why || doubt || definition },
    make("span", { class: holds ? "good" : "" }, holds ? "✓ " : why ? "✗ " : "? "), name);
}

function drawFacts(moment) {
  const { broken, doubts, notes, progress, behaviour } = moment.rest;
  drawLogs(moment);
  update($("variables"), [moment.members, progress], () => variableRows(moment));
  update($("legend"), null, legend);
  update($("properties"), [broken, doubts], () => broken.map((why, i) => propertyItem(i, why, doubts[i])));
  update($("story"), notes, () => notes.map(([time, text]) => make("li", {}, make("time", {}, seconds(time)), text)));
  update($("off"), moment.rest.modes, () => moment.rest.modes.map(modeLabel));
  update($("behaviour"), behaviour, () => [behaviour]);
}

function explanation(message) {
  const fields = message.fields.map(([name, value]) => make("li", {}, `${name} `, make("b", {}, value)));
  return [make("ul", { class: "fields" }, make("li", {}, message.name), ...fields), paragraph("", message.why)];
}

// A screen reader hears what the user is told, what has happened, and once time stands still what a message will do.
let narrated = [];
function narrate(moment, state) {
  const why = state.explained && !state.plays ? [`${state.explained.heading}. ${state.explained.why}`] : [];
  const lines = [state.said, ...moment.rest.notes.map(note => note.join(" ")).reverse(), ...why].filter(line => line);
  const news = lines.filter(line => !narrated.includes(line));
  if (news.length > 0) $("narrator").textContent = news.map(line => line.replace(/^[\d.]+ /, "")).join(". ");
  narrated = lines;
}

// state: clock, plays, position, end, speed, explained (a message), selected, said, texts, and buttons as [label, look, action].
function draw(moment, state) {
  const { page } = moment, message = state.explained, texts = textsOf(moment, state);
  const choices = page.choices.map((choice, i) => [choice, "choice", () => engine.choose(i)]);
  const buttons = [...choices, ...state.buttons], lastNotes = moment.rest.notes.slice(0, 3).map(note => note[1]);
  document.body.classList.toggle("is-large", Boolean(page.isLarge));
  showViews(page.views);
  drawFacts(moment);
  update($("title"), page.title, () => [document.title = page.title]);
  update($("texts"), texts, () => texts.map(text => paragraph(...text)));
  update($("buttons"), buttons, () => buttons.map(([text, look, onclick]) => make("button", { class: look, onclick }, text)));
  update($("why"), message ?? lastNotes, () => message ? explanation(message) : lastNotes.map((note, i) => paragraph(i > 0 ? "dim" : "", note)));
  fitText(page.views.projector);
  drawRing(moment, state); // it fills the room that the rest has left
  drawSummary(moment.rest, !state.plays || Boolean(message));
  for (const part of document.querySelectorAll("[data-part]")) part.classList.toggle("pointed", page.parts.includes(part.dataset.part));
  update($("play"), state.plays, () => [state.plays ? words.pause : words.play]);
  $("clock").textContent = seconds(state.clock);
  Object.assign($("time"), { max: state.end, value: state.position, ariaValueText: seconds(moment.time) });
  if (document.activeElement !== $("speed")) $("speed").value = SPEEDS.find(speed => speed > state.speed * .99);
  revealChoices(page);
  narrate(moment, state);
}

// ---- input ----

function speak(fixed) {
  ({ words, properties, summary } = fixed);
  document.documentElement.lang = words.language;
  for (const element of document.querySelectorAll("[data-word]")) element.textContent = words[element.dataset.word];
  for (const element of document.querySelectorAll("[data-label]")) element.ariaLabel = element.title = words[element.dataset.label];
}

// Storage may be forbidden or full. Without a value this reads; it returns undefined if that or the writing fails.
function stored(name, value) {
  try {
    if (value !== undefined) localStorage.setItem(`raft-lab ${name}`, JSON.stringify(value));
    return JSON.parse(localStorage.getItem(`raft-lab ${name}`)) ?? undefined;
  } catch {
    return undefined;
  }
}

const look = document.documentElement.classList, dark = matchMedia("(prefers-color-scheme: dark)");
(dark.onchange = () => look.toggle("dark", stored("dark") ?? dark.matches))();
$("theme").onclick = () => stored("dark", look.toggle("dark"));
for (const name of ["start", "back", "play", "step"]) $(name).onclick = () => engine[name]();
$("play").classList.add("main");
$("time").oninput = () => engine.seek(Number($("time").value));
$("speed").append(...SPEEDS.map(speed => make("option", { value: speed }, `×${speed}`)));
$("speed").onchange = () => engine.setSpeed(Number($("speed").value));
for (const tab of document.querySelectorAll("#tabs [value]"))
  tab.onclick = () => { openTab($(tab.value).hidden ? tab.value : undefined); engine.redraw(); };
for (const button of document.querySelectorAll("[data-view]")) button.onclick = () => engine.press(VIEWS[button.dataset.view]);
$("onward").onclick = () => engine.press("PageDown");
openTab();
window.onresize = () => engine.redraw();

// After a click, the keys belong to the laboratory again, and not to what was clicked.
document.addEventListener("click", event => {
  if (event.detail > 0 && !$("dialog").open && document.activeElement.matches("button, .target, #time, #scroller")) document.activeElement.blur();
});

document.onkeydown = event => {
  const focus = event.target, activates = event.key === "Enter" || event.key === " ";
  if (event.altKey || event.ctrlKey || event.metaKey || event.isComposing || $("dialog").open || focus.matches("#command")) return;
  if ((focus.matches("button") && activates) || (focus.matches("select, #scroller") && (activates || event.key.startsWith("Arrow")))) return;

  // On a projector, the side panel covers the ring. A remote turns its pages, and closes it after the last.
  const direction = { Escape: 0, PageDown: 1, PageUp: -1 }[event.key];
  if (look.contains("is-projected") && document.body.matches(".has-side") && direction !== undefined) {
    if (!turnSide(direction)) openTab();
    event.preventDefault();
    return engine.redraw();
  }

  if (focus.matches(".target") && activates) focus.onclick();
  else if (!engine.press(event.key)) return;
  event.preventDefault();
};
