"use strict";
// Draws scenes (scene.h) and passes input on to `engine`, which live.js or recording.js defines.
// Texts reach the document only as text nodes and attribute values, never as markup.
const $ = id => document.getElementById(id);
const data = JSON.parse($("recording").textContent);
const COLOURS = ["#9ec5f2", "#f7cd72", "#9fd9a4", "#e9aedb", "#8fdcd6", "#f5ab8b", "#c3b5f5", "#d5e07c", "#cfc6ba"];
const SPEEDS = [0.1, 0.25, 0.5, 1, 2.5, 5, 10, 25, 50];
const RADIUS = 47, CELLS = 12; // so many entries are seen without scrolling
const STAGE = { x: 320, y: 256, width: 640, height: 520 };
const VARIABLES = ["currentTerm", "votedFor", "commitIndex", "lastApplied", "nextIndex", "matchIndex"];
const SVG_TAGS = ["g", "circle", "line", "rect", "text", "path"];
const ruler = document.createElement("canvas").getContext("2d");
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
const label = (x, y, size, text, attributes) => make("text", { x, y, "font-size": size, ...attributes }, text);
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

// ---- room for labels ----
// A box is its middle and its size. Members and clients have fixed ones, to which their texts are fitted; a message
// gets the nearest one that is free. So no label can cover another.

const family = getComputedStyle(document.body).fontFamily;
function widthOf(text, size) {
  ruler.font = `700 ${size}px ${family}`;
  return ruler.measureText(text).width;
}

// Shrinks the text by up to a quarter, and then shortens it.
function fitted(x, y, size, room, text, attributes) {
  const letters = [...text];
  size *= Math.max(.75, Math.min(1, (room - 1) / widthOf(text, size)));
  while (widthOf(text, size) > room && letters.pop()) text = `${letters.join("")}…`;
  return label(x, y, size, text, attributes);
}

const overlap = (a, b) => 2 * Math.abs(a.x - b.x) < a.width + b.width && 2 * Math.abs(a.y - b.y) < a.height + b.height;
const isOnStage = box => 2 * Math.abs(box.x - STAGE.x) <= STAGE.width - box.width && 2 * Math.abs(box.y - STAGE.y) <= STAGE.height - box.height;
const STEPS = Array.from({ length: 41 }, (_, i) => 5 * (i - 20));
const SHIFTS = STEPS.flatMap(x => STEPS.map(y => [x, y])).sort((a, b) => Math.hypot(...a) - Math.hypot(...b));

// Adds the free box that is nearest to the wanted one to `taken`, and returns it; nothing if there is none nearby.
function claim(taken, wanted) {
  for (const [x, y] of SHIFTS) {
    const box = { ...wanted, x: wanted.x + x, y: wanted.y + y };
    if (!isOnStage(box) || taken.some(other => overlap(box, other))) continue;
    taken.push(box);
    return box;
  }
}

// ---- the ring ----

function placeOf(number, count) {
  if (count <= 2) return { x: 320 + 340 * (number - (count - 1) / 2), y: 270 };
  const angle = 2 * Math.PI * number / count, high = count === 3 ? 222 : count % 2 === 1 ? 178 : 169;
  return { x: 320 + 240 * Math.sin(angle), y: 86 + high * (1 - Math.cos(angle)) + (count > 5 && number > 0 && Math.cos(angle) > 0 ? 20 : 0) };
}

const bodyBox = place => ({ ...place, width: 2 * RADIUS + 12, height: 2 * RADIUS + 12 });
const roleBox = place => ({ x: place.x, y: place.y + (place.y < 240 ? -1 : 1) * (RADIUS + 28), width: 150, height: 32 });
const clientBox = number => ({ x: number === 0 ? 112 : 528, y: 38, width: 216, height: 80 });

// In the beginners' picture, a member shows only its value and whether it leads.
function memberPicture(member, name, place, isBare) {
  const isDown = member.look === "down", leads = member.look === "leader", role = roleBox(place);
  const inside = make("g", { class: "inside" }, label(0, isDown ? 0 : -24, 25, name, { "font-weight": 700 }));
  const state = member.look === "candidate" ? member.votes.map(vote => "✗○●"[vote + 1]).join("") : member.keys.trim();
  if (!isDown && isBare) inside.append(fitted(0, 13, 30, 80, member.keys.trim()));
  else if (!isDown) inside.append(fitted(0, 4, 20, 88, member.termText, { "font-weight": 400 }), fitted(0, 28, 17, 70, state));
  return [make("circle", { class: "timer", r: RADIUS + 7, transform: "rotate(-90)" }),
          make("circle", { class: "body", r: RADIUS + (leads ? 6 : 0), fill: colourOf(isBare ? 1 : member.term), "data-part": leads ? "leader" : "" }), inside,
          fitted(0, role.y - place.y, 22, role.width - 4, isBare && !isDown && !leads ? "" : (leads ? "★ " : "") + member.role, { class: "role" })];
}

function drawMembers(moment, state, places) {
  const isBare = moment.page.isLarge || !moment.rest.hasRoles;
  drawLayer($("members"), moment.members.map((_, i) => [`S${i + 1}`, i]), "circle", (i, group, picture, target) => {
    const member = moment.members[i], name = group.dataset.name, around = 2 * Math.PI * (RADIUS + 7);
    const left = Math.max(0, moment.timers[i] - (member.look === "frozen" || calm.matches ? 0 : state.clock - moment.time));
    set(group, { transform: `translate(${places[i].x} ${places[i].y})`, class: `member ${member.look}${state.selected === i ? " selected" : ""}` });
    set(target, { r: RADIUS + 15, tabindex: engine.isLive ? 0 : -1,
                  "aria-label": [name, member.role, ...(member.look === "down" ? [] : [member.termText, member.keys])].join(", ") });
    update(picture, [member, places[i], isBare], () => memberPicture(member, name, places[i], isBare));
    set(picture.firstChild, { class: left < .15 * moment.rest.longestTimeout ? "timer soon" : "timer", "data-part": left > 0 ? "timer" : "",
                              "stroke-dasharray": `${around * left / moment.rest.longestTimeout} ${around}` });
  });
}

function drawLinks(moment, places) {
  const pairs = places.flatMap((_, k) => places.slice(0, k).map((_, i) => [`S${i + 1} S${k + 1}`, [i, k]]));
  drawLayer($("links"), pairs, "rect", ([i, k], group, picture, target) => {
    const a = places[i], b = places[k], half = Math.hypot(b.x - a.x, b.y - a.y) / 2;
    const isCutForth = moment.members[i].cut.includes(k), isCutBack = moment.members[k].cut.includes(i), isCut = isCutForth || isCutBack;
    const way = isCutForth - isCutBack, [one, other] = (way < 0 ? [k, i] : [i, k]).map(member => `S${member + 1}`);
    const angle = Math.atan2(b.y - a.y, b.x - a.x) * 180 / Math.PI, reach = half - RADIUS - 15;
    set(group, { class: way ? "link cut one-way" : isCut ? "link cut" : "link",
                 transform: `translate(${(a.x + b.x) / 2} ${(a.y + b.y) / 2}) rotate(${angle})` });
    set(target, { x: -reach, y: -15, width: 2 * reach, height: 30, rx: 15, tabindex: engine.isLive ? 0 : -1,
                  "aria-label": filled(way ? words.oneWay : isCut ? words.cutLink : words.link, { one, other }) });
    // One cut direction is a crossed-out arrow, on the side of the link where its messages would travel.
    const cross = "M-9 -9L9 9M9 -9L-9 9", arrow = "M-34 0H34M24 -7L34 0L24 7";
    const mark = way ? { d: cross + arrow, transform: `scale(${way}) translate(0 15)` } : { d: cross };
    update(picture, [isCut, way, half], () => [make("line", { x1: -half, x2: half }), ...(isCut ? [make("path", mark)] : [])]);
  });
}

// Messages keep to the right of their link, so that a request and an answer pass each other. One that finds no room for
// its label is a dot, as heartbeats are.
function placeMessage(message, hasLabel, state, places, taken) {
  const from = places[message.from], to = places[message.to], length = Math.hypot(to.x - from.x, to.y - from.y);
  const dx = (to.x - from.x) / length, dy = (to.y - from.y) / length;
  const gone = calm.matches ? 0.4 : Math.min(1, Math.max(0, (state.clock - message.sent) / (message.arrives - message.sent || 1)));
  const margin = Math.min(RADIUS + (hasLabel ? 60 : 20), length / 2), way = margin + gone * (length - 2 * margin);
  const point = { x: from.x + dx * way - dy * 17, y: from.y + dy * way + dx * 17 };
  const pill = hasLabel && claim(taken, { ...point, width: Math.min(widthOf(message.word, 19), 110) + 46, height: 36 });
  return { message, hasLabel: Boolean(pill), box: pill || claim(taken, { ...point, width: 14, height: 14 }) };
}

function drawMessages(moment, state, places, taken) {
  const labelled = moment.page.isLarge && moment.rest.hasRoles ? [] : watched(moment);
  const inOrder = [...new Set([...labelled, ...moment.messages])].filter(message => !(moment.page.isLarge && message.routine));
  const placed = inOrder.map(message => placeMessage(message, labelled.includes(message), state, places, taken)).filter(({ box }) => box);
  drawLayer($("messages"), placed.map(item => [String(item.message.number), item]), "rect", ({ message, hasLabel, box }, group, picture, target) => {
    const { x, y, width, height } = box, to = places[message.to], isWatched = labelled.includes(message);
    set(group, { class: `message${message.no ? " no" : message.reply ? " reply" : ""}${message === state.explained ? " explained" : ""}`,
                 transform: `translate(${x} ${y})` });
    set(target, { x: -width / 2, y: -height / 2, width, height, rx: 18, tabindex: isWatched ? 0 : -1, "aria-label": message.heading, "aria-hidden": !isWatched });
    update(picture, [message.word, hasLabel], () => !hasLabel ? [make("circle", { class: "dot", r: 5 })] : [
      make("rect", { class: "pill", x: 2 - width / 2, y: -16, width: width - 4, height: 32, rx: 16 }),
      fitted(-11, 0, 19, width - 44, message.word), make("path", { d: "M11 0L1 -8V-2H-10V2H1V8Z" })]);
    if (hasLabel) set(picture.lastChild, { transform: `translate(${width / 2 - 18}) rotate(${Math.atan2(to.y - y, to.x - x) * 180 / Math.PI})` });
  });
}

// Whatever the answer is, the line is a solid arrow in the clients' own colour: red and broken lines are cut links.
function callPicture(call, { x, y, width, height }, to) {
  const length = Math.hypot(to.x - x, to.y - y) - RADIUS - 12, angle = Math.atan2(to.y - y, to.x - x) * 180 / Math.PI;
  return make("g", { class: `call ${call.look}` },
    make("path", { d: `M0 0H${length - 14}v-7l14 7l-14 7v-7`, transform: `translate(${x} ${y}) rotate(${angle})` }),
    make("rect", { x: x - width / 2, y: y - height / 2, width, height, rx: 8, "data-part": "client" }),
    fitted(x, y - 26, 17, width - 12, `${words.client} → S${call.member + 1}`, { color: "var(--client)" }),
    fitted(x, y - 2, 19, width - 12, call.asked, { color: "var(--ink)" }), fitted(x, y + 24, 19, width - 12, call.answer, { "font-weight": 700 }));
}

function drawRing(moment, state) {
  const places = moment.members.map((_, i) => placeOf(i, moment.members.length)), calls = moment.rest.calls.slice().reverse();
  const height = places.length <= 2 ? 380 : STAGE.height;
  set($("ring"), { viewBox: `0 ${STAGE.y - STAGE.height / 2} ${STAGE.width} ${height}` });
  drawLinks(moment, places);
  update($("calls"), [calls, places], () => calls.map((call, i) => callPicture(call, clientBox(i), places[call.member])));
  drawMembers(moment, state, places);
  drawMessages(moment, state, places, [...places.map(bodyBox), ...places.map(roleBox), ...calls.map((_, i) => clientBox(i))]);
}

// ---- logs and variables ----

const mark = (part, text = "") => make("span", { class: `mark ${part}`, "data-part": part }, text);
const nameCell = (member, i, hasLetter) => make("th", { class: member.look }, `S${i + 1}${member.look === "leader" ? "★" : ""}`,
                                                hasLetter && i > 0 ? make("small", {}, ` (${"abcdef"[i - 1]})`) : "");

function cellOf(member, [next, match], index) {
  const [term, text, look] = member.log[index - member.from] ?? [0];
  const marks = Object.entries({ commit: member.commit, match, next }).filter(([, at]) => at === index).map(([part]) => mark(part));
  if (index === 1 && member.commit === 0 && member.look !== "down") marks.push(make("span", { class: "mark commit zero", "data-part": "commit" }));
  if (term === 0) return make("td", {}, index < member.first ? mark("snapshot", "·") : "", ...marks);
  return make("td", {}, make("div", { class: `entry ${look}`, style: `--term: ${colourOf(term)}`, title: text, "data-part": look === "known" ? look : "" },
                             make("b", {}, term), make("span", {}, text)), ...marks);
}

// A log that ends before the newest cells must not look empty.
function cellsOf(member, progress, indexes) {
  const cells = indexes.map(index => cellOf(member, progress, index));
  if (member.last > 0 && member.last < indexes.at(-1) - CELLS)
    cells.at(-2).append(make("span", { class: "ends" }, filled(words.logEnds, { index: member.last })));
  return cells;
}

// Short logs have wider cells. After the last entry there is one more, for nextIndex.
function drawLogs({ members, rest, page }) {
  const first = members[0].from, longest = Math.max(...members.map(member => member.last));
  const cells = [5, 8].find(count => count >= longest) ?? CELLS, last = Math.max(cells, longest) + 1;
  const indexes = Array.from({ length: last - first + 1 }, (_, i) => first + i), scroller = $("scroller");
  const followsEnd = scroller.scrollLeft + scroller.clientWidth >= scroller.scrollWidth - 4;
  const heading = index => make("th", {}, index, index <= rest.committed ? mark("committed", "✓") : "");
  update($("logs"), [members, rest.progress, rest.committed, page.hasLetters], () => [make("tr", {}, make("th", {}, first > 1 ? "…" : words.log), ...indexes.map(heading)),
    ...members.map((member, i) => make("tr", {}, nameCell(member, i, page.hasLetters), ...cellsOf(member, rest.progress[i] ?? [], indexes)))]);
  set($("facts"), { style: `--screens: ${indexes.length / (cells + 1)}` });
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

function openTab(name) {
  for (const tab of $("tabs").children) {
    tab.ariaPressed = tab.value === name;
    $(tab.value).hidden = tab.value !== name;
  }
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
  return make("li", { class: why ? "bad" : "", title: why || doubt || definition },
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
  const { page } = moment, message = state.explained;
  const choices = page.choices.map((choice, i) => [choice, "choice", () => engine.choose(i)]);
  const buttons = [...choices, ...state.buttons], lastNotes = moment.rest.notes.slice(0, 3).map(note => note[1]);
  document.body.classList.toggle("is-large", Boolean(page.isLarge));
  drawRing(moment, state);
  drawFacts(moment);
  update($("title"), page.title, () => [document.title = page.title]);
  update($("texts"), state.texts, () => state.texts.map(text => paragraph(...text)));
  update($("buttons"), buttons, () => buttons.map(([text, look, onclick]) => make("button", { class: look, onclick }, text)));
  update($("why"), message ?? lastNotes, () => message ? explanation(message) : lastNotes.map((note, i) => paragraph(i > 0 ? "dim" : "", note)));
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
for (const tab of $("tabs").children) tab.onclick = () => { openTab(tab.value); engine.redraw(); };
openTab("summary");
window.onresize = () => engine.redraw();

// After a click, the keys belong to the laboratory again, and not to what was clicked.
document.addEventListener("click", event => {
  if (event.detail > 0 && !$("dialog").open && document.activeElement.matches("button, .target, #time, #scroller")) document.activeElement.blur();
});

document.onkeydown = event => {
  const focus = event.target, activates = event.key === "Enter" || event.key === " ";
  if (event.altKey || event.ctrlKey || event.metaKey || event.isComposing || $("dialog").open || focus.matches("#command")) return;
  if ((focus.matches("button") && activates) || (focus.matches("select, #scroller") && (activates || event.key.startsWith("Arrow")))) return;
  if (focus.matches(".target") && activates) focus.onclick();
  else if (!engine.press(event.key)) return;
  event.preventDefault();
};
