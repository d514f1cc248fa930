// Draws the ring of a scene (scene.h): the members, the links and partitions between them, clients and messages.
// The stage is STAGE_HEIGHT units high, and as wide as the page allows.
const STAGE_HEIGHT = 520, STAGE_WIDTH_MIN = 640;
// No text is smaller than `least`. On a projector, that is at least 24 px in a page of 1280x720.
const USUAL_SIZES = { least: 0, radius: 47, widest: 800, client: { width: 216, height: 80 } };
const PROJECTED_SIZES = { least: 26, radius: 56, widest: 1100, client: { width: 236, height: 64 } };
const ruler = document.createElement("canvas").getContext("2d");
let stage; // one of those sizes, with the stage's middle, width and height

// ---- room for labels ----
// A box is its middle and its size. Members and clients get theirs first, and their texts are fitted to them; a message
// gets the nearest one that is free. So no label can cover another.

const family = getComputedStyle(document.body).fontFamily;
function widthOf(text, size) {
  ruler.font = `700 ${size}px ${family}`;
  return ruler.measureText(text).width;
}

const readable = size => Math.max(size, stage.least);

function shortened(text, size, room) {
  const letters = [...text];
  while (widthOf(text, size) > room && letters.pop()) text = `${letters.join("")}…`;
  return text;
}

// Shrinks the text by up to a quarter, as far as it stays readable, and then shortens it.
function fitted(x, y, size, room, text, attributes) {
  size = readable(size * Math.max(.75, Math.min(1, (room - 1) / widthOf(text, size))));
  return make("text", { x, y, "font-size": size, ...attributes }, shortened(text, size, room));
}

const overlap = (a, b) => 2 * Math.abs(a.x - b.x) < a.width + b.width && 2 * Math.abs(a.y - b.y) < a.height + b.height;
const isOnStage = box => 2 * Math.abs(box.x - stage.x) <= stage.width - box.width && 2 * Math.abs(box.y - stage.y) <= stage.height - box.height;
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

// ---- geometry ----

function measureStage(isProjected, count) {
  const sizes = isProjected ? PROJECTED_SIZES : USUAL_SIZES, { width, height } = $("ring").getBoundingClientRect();
  const fitting = Math.round(STAGE_HEIGHT * width / (height || 1));
  const wanted = Math.max(STAGE_WIDTH_MIN, Math.min(sizes.widest, fitting));
  return { ...sizes, x: wanted / 2, y: STAGE_HEIGHT / 2, width: wanted, height: STAGE_HEIGHT, shownHeight: count <= 2 ? 380 : STAGE_HEIGHT };
}

// Returns the coordinates of a position on the ring. Half a position further on is the gap to the next one.
function placeOf(position, count) {
  const angle = 2 * Math.PI * position / count;
  if (count === 1) return { x: stage.x, y: stage.y };
  if (count === 2) return { x: stage.x - .27 * stage.width * Math.cos(angle), y: stage.y - 150 * Math.sin(angle) };

  // The ring leaves room for the roles above and below it.
  const margin = stage.radius + 44, lowest = 1 - Math.cos(2 * Math.PI * Math.floor(count / 2) / count);
  const high = (stage.height - 2 * margin) / lowest, wide = Math.min(stage.x - 82, 2 * high);
  const top = position === 0 ? margin : margin + stage.client.height + 4; // the other positions keep below the clients
  return { x: stage.x + wide * Math.sin(angle), y: Math.max(top, margin + high * (1 - Math.cos(angle))) };
}

const bodyBox = place => ({ ...place, width: 2 * stage.radius + 12, height: 2 * stage.radius + 12 });
const roleBox = place => ({ x: place.x, y: place.y + (place.y < stage.y - 15 ? -1 : 1) * (stage.radius + 28), width: 160, height: 32 });
const cornerBox = number => ({ ...stage.client, x: stage.x + (number === 0 ? -1 : 1) * (stage.x - stage.client.width / 2 - 2), y: stage.client.height / 2 + 2 });

// ---- members ----

// A candidate has a mark for each voter: a full dot for yes, a cross for no, and an empty dot until it answers.
function votesPicture(votes, y) {
  const pitch = Math.min(stage.radius / 3, 1.45 * stage.radius / votes.length), r = .38 * pitch;
  return votes.map((vote, i) => make("g", { class: vote > 0 ? "vote yes" : "vote", transform: `translate(${pitch * (i - (votes.length - 1) / 2)} ${y})` },
    vote < 0 ? make("path", { d: `M${-r} ${-r}L${r} ${r}M${r} ${-r}L${-r} ${r}` }) : make("circle", { r })));
}

// In the beginners' picture, a member shows only its value and whether it leads.
function memberInside(member, name, isBare) {
  const { radius } = stage, line = .54 * radius, keys = member.keys.trim();
  const title = fitted(0, member.look === "down" ? 0 : -line, 25, radius, name, { "font-weight": 700 });
  if (member.look === "down") return [title];
  if (isBare) return [title, fitted(0, line / 2, 30, 1.7 * radius, keys)];

  const term = fitted(0, 2, 20, 2.1 * radius, member.termText, { "font-weight": 400 });
  return [title, term, ...(member.look === "candidate" ? votesPicture(member.votes, line + 2) : [fitted(0, line + 2, 17, 1.5 * radius, keys)])];
}

function memberPicture(member, name, place, isBare) {
  const leads = member.look === "leader", role = roleBox(place), hasRole = !isBare || leads || member.look === "down";
  return [make("circle", { class: "timer", r: stage.radius + 7, transform: "rotate(-90)" }),
          make("circle", { class: "body", r: stage.radius + (leads ? 6 : 0), fill: colourOf(isBare ? 1 : member.term), "data-part": leads ? "leader" : "" }),
          make("g", { class: "inside" }, ...memberInside(member, name, isBare)),
          fitted(0, role.y - place.y, 22, role.width - 4, hasRole ? (leads ? "★ " : "") + member.role : "", { class: "role" })];
}

function drawMembers(moment, state, places) {
  const isBare = moment.page.isLarge || !moment.rest.hasRoles;
  drawLayer($("members"), moment.members.map((_, i) => [`S${i + 1}`, i]), "circle", (i, group, picture, target) => {
    const member = moment.members[i], name = group.dataset.name, around = 2 * Math.PI * (stage.radius + 7);
    const left = Math.max(0, moment.timers[i] - (member.look === "frozen" || calm.matches ? 0 : state.clock - moment.time));
    set(group, { transform: `translate(${places[i].x} ${places[i].y})`, class: `member ${member.look}${state.selected === i ? " selected" : ""}` });
    set(target, { r: stage.radius + 15, tabindex: engine.isLive ? 0 : -1,
                  "aria-label": [name, member.role, ...(member.look === "down" ? [] : [member.termText, member.keys])].join(", ") });
    update(picture, [member, places[i], isBare, stage], () => memberPicture(member, name, places[i], isBare));
    set(picture.firstChild, { class: left < .15 * moment.rest.longestTimeout ? "timer soon" : "timer", "data-part": left > 0 ? "timer" : "",
                              "stroke-dasharray": `${around * left / moment.rest.longestTimeout} ${around}` });
  });
}

// ---- links and partitions ----

const between = (a, b, fraction) => ({ x: a.x + fraction * (b.x - a.x), y: a.y + fraction * (b.y - a.y) });
const BEND = Array.from({ length: 25 }, (_, i) => i / 24);

// Each group but the largest is fenced off by a curve, which is a list of points. It comes in through the gap before the
// group, bends around the middle of the ring, and leaves through the gap after the group.
function fencesOf(members) {
  const count = members.length;
  const groupAt = position => members.find(member => member.position === (position + count) % count).group;
  const sizeOf = group => members.filter(member => member.group === group).length;
  const firsts = members.filter(({ position, group }) => groupAt(position - 1) !== group)
    .sort((a, b) => sizeOf(b.group) - sizeOf(a.group));
  const middle = { x: stage.x, y: (placeOf(0, count).y + placeOf(count / 2, count).y) / 2 };

  return firsts.slice(1).map(({ position, group }) => {
    const before = placeOf(position - .5, count), after = placeOf(position + sizeOf(group) - .5, count);
    const bend = BEND.map(part => between(between(before, middle, part), between(middle, after, part), part));
    return [between(middle, before, 4), ...bend, between(middle, after, 4)];
  });
}

const fencePicture = points => make("path", { class: "partition", d: `M${points.map(({ x, y }) => `${x} ${y}`).join("L")}` });

// Whether the straight way from one point to another crosses a fence.
function crosses(fences, from, to) {
  const isLeftOf = (a, b, point) => (b.x - a.x) * (point.y - a.y) < (b.y - a.y) * (point.x - a.x);
  const meets = (a, b) => isLeftOf(from, to, a) !== isLeftOf(from, to, b) && isLeftOf(a, b, from) !== isLeftOf(a, b, to);
  return fences.some(points => points.some((point, i) => i > 0 && meets(points[i - 1], point)));
}

function drawLinks(moment, places) {
  const pairs = places.flatMap((_, k) => places.slice(0, k).map((_, i) => [`S${i + 1} S${k + 1}`, [i, k]]));
  drawLayer($("links"), pairs, "rect", ([i, k], group, picture, target) => {
    const a = places[i], b = places[k], half = Math.hypot(b.x - a.x, b.y - a.y) / 2;
    const isCutForth = moment.members[i].cut.includes(k), isCutBack = moment.members[k].cut.includes(i), isCut = isCutForth || isCutBack;
    const way = isCutForth - isCutBack, [one, other] = (way < 0 ? [k, i] : [i, k]).map(member => `S${member + 1}`);
    const angle = Math.atan2(b.y - a.y, b.x - a.x) * 180 / Math.PI, reach = half - stage.radius - 15;
    const isAcross = moment.members[i].group !== moment.members[k].group; // then the partition's line is its mark
    set(group, { class: way ? "link cut one-way" : isAcross ? "link cut across" : isCut ? "link cut" : "link",
                 transform: `translate(${(a.x + b.x) / 2} ${(a.y + b.y) / 2}) rotate(${angle})` });
    set(target, { x: -reach, y: -15, width: 2 * reach, height: 30, rx: 15, tabindex: engine.isLive ? 0 : -1,
                  "aria-label": filled(way ? words.oneWay : isCut ? words.cutLink : words.link, { one, other }) });
    // One cut direction is a crossed-out arrow, on the side of the link where its messages would travel.
    const cross = "M-9 -9L9 9M9 -9L-9 9", arrow = "M-34 0H34M24 -7L34 0L24 7";
    const mark = way ? { d: cross + arrow, transform: `scale(${way}) translate(0 15)` } : { d: cross };
    update(picture, [isCut, isAcross, way, half], () => [make("line", { x1: -half, x2: half }), ...(isCut && !isAcross ? [make("path", mark)] : [])]);
  });
}

// ---- messages ----

const LABEL_SIZE = 19;
const WORD_WIDTH = 7; // the most that a label shows of a message, in multiples of the font size
const TIP = 30;       // the room for the arrow in a label

// Messages that go the same way on one link share a label. It names the explained one, or else the next to arrive.
function bundlesOf(messages, explained, isBrief) {
  const wayOf = message => `${message.from} ${message.to}`;
  const inOrder = [...messages].sort((a, b) => (b === explained) - (a === explained));
  return [...new Set(inOrder.map(wayOf))].map(way => {
    const [message, ...others] = inOrder.filter(other => wayOf(other) === way), areAlike = others.every(other => other.word === message.word);
    const word = shortened((isBrief && message.briefWord) || message.word, readable(LABEL_SIZE), WORD_WIDTH * readable(LABEL_SIZE));
    return { message, text: others.length === 0 ? word : areAlike ? `${others.length + 1}× ${word}` : `${word} (+${others.length})` };
  });
}

// Messages keep to the right of their link, so that a request and an answer pass each other. One that finds no room for
// its label is a dot, as heartbeats are.
function placeBundle({ message, text }, hasLabel, state, places, taken) {
  const from = places[message.from], to = places[message.to], length = Math.hypot(to.x - from.x, to.y - from.y);
  const dx = (to.x - from.x) / length, dy = (to.y - from.y) / length;
  const gone = calm.matches ? 0.4 : Math.min(1, Math.max(0, (state.clock - message.sent) / (message.arrives - message.sent || 1)));
  const margin = Math.min(stage.radius + (hasLabel ? 60 : 20), length / 2), way = margin + gone * (length - 2 * margin);
  const point = { x: from.x + dx * way - dy * 17, y: from.y + dy * way + dx * 17 };

  const size = readable(LABEL_SIZE), pill = hasLabel && claim(taken, { ...point, width: widthOf(text, size) + TIP + 16, height: size + 17 });
  return { message, label: pill && { text, size, goesLeft: dx < 0 }, box: pill || claim(taken, { ...point, width: 14, height: 14 }) };
}

// The arrow is at the end of the label that travels ahead.
function labelPicture({ text, size, goesLeft }, { width, height }) {
  return [make("rect", { class: "pill", x: 2 - width / 2, y: 2 - height / 2, width: width - 4, height: height - 4, rx: height / 2 - 2 }),
          make("text", { x: (goesLeft ? 1 : -1) * (TIP / 2 - 5), "font-size": size }, text),
          make("path", { d: "M11 0L1 -8V-2H-10V2H1V8Z" })];
}

// If the ring has no room for all labels, they get their brief words.
function placeLabels(messages, state, places, taken) {
  const place = (isBrief, boxes) => bundlesOf(messages, state.explained, isBrief).map(bundle => placeBundle(bundle, true, state, places, boxes));
  const isCrowded = messages.some(message => message.briefWord) && place(false, [...taken]).some(({ label }) => !label);
  return place(isCrowded, taken);
}

function drawMessages(moment, state, places, taken) {
  const labelled = moment.page.isLarge && moment.rest.hasRoles ? [] : watched(moment);
  const dots = moment.messages.filter(message => !labelled.includes(message) && !(moment.page.isLarge && message.routine));
  const placed = [...placeLabels(labelled, state, places, taken),
                  ...dots.map(message => placeBundle({ message }, false, state, places, taken))].filter(({ box }) => box);

  drawLayer($("messages"), placed.map(item => [String(item.message.number), item]), "rect", ({ message, label, box }, group, picture, target) => {
    const { x, y, width, height } = box, to = places[message.to], isWatched = labelled.includes(message);
    set(group, { class: `message${message.no ? " no" : message.reply ? " reply" : ""}${message === state.explained ? " explained" : ""}`,
                 transform: `translate(${x} ${y})` });
    set(target, { x: -width / 2, y: -height / 2, width, height, rx: 18, tabindex: isWatched ? 0 : -1, "aria-label": message.heading, "aria-hidden": !isWatched });
    update(picture, label ?? null, () => label ? labelPicture(label, box) : [make("circle", { class: "dot", r: 5 })]);
    if (!label) return;

    const angle = Math.atan2(to.y - y, to.x - x) * 180 / Math.PI;
    set(picture.lastChild, { transform: `translate(${(label.goesLeft ? -1 : 1) * (width / 2 - 18)}) rotate(${angle})` });
  });
}

// ---- clients ----

const CLIENT_GRID = 8;            // the distance between the places that are tried
const NARROW_WIDTHS = [196, 150]; // for a crowded part of the ring
const ARROW_ROOM = 32, ARROW_WIDTH = 24; // the width includes its distance from a partition

const cornersOf = ({ x, y, width, height }) => [-.5, .5].flatMap(right => [-.5, .5].map(down => ({ x: x + right * width, y: y + down * height })));

// Returns the boxes of this size that are on the stage, the nearest to `place` first.
function boxesAround(place, { width, height }) {
  const boxes = [], distance = box => Math.hypot(box.x - place.x, box.y - place.y);
  for (let x = width / 2 + 2; x < stage.width - width / 2; x += CLIENT_GRID)
    for (let y = height / 2 + 2; y < stage.shownHeight - height / 2; y += CLIENT_GRID) boxes.push({ x, y, width, height });
  return boxes.sort((a, b) => distance(a) - distance(b));
}

// A client stays in its corner unless a partition separates it from its member. It then moves next to the member, if
// need be in a narrower box or onto the line. Where the member's side has no room at all, the client gets no arrow.
function placeClient(corner, member, fences, taken) {
  const isFree = box => !taken.some(other => overlap(box, other));
  const around = ({ x, y }) => cornersOf({ x, y, width: ARROW_WIDTH, height: ARROW_WIDTH }), tip = around(member);
  const reaches = box => around(box).every((start, i) => !crosses(fences, start, tip[i]));
  const isOnSide = box => reaches(box) && !cornersOf(box).some(point => crosses(fences, point, member));
  if (fences.length === 0 || (isFree(corner) && isOnSide(corner))) return { ...corner, hasArrow: true };

  const near = { ...member, width: 2 * (stage.radius + ARROW_ROOM), height: 2 * (stage.radius + ARROW_ROOM) };
  const isClose = box => Math.hypot(box.x - member.x, box.y - member.y) < stage.radius + box.width;
  const free = [corner.width, ...NARROW_WIDTHS].flatMap(width => boxesAround(member, { ...corner, width }))
                                               .filter(box => isFree(box) && !overlap(box, near));
  const found = free.filter(isClose).find(isOnSide) ?? free.find(isOnSide) ?? free.find(reaches);
  return { ...found ?? free[0] ?? corner, hasArrow: Boolean(found) };
}

// On a projector there is no room for the heading: the arrow shows who is asked, or else the request names the member.
function callTexts(call, { x, y, width, hasArrow }) {
  const request = hasArrow || !stage.least ? call.asked : `S${call.member + 1}: ${call.asked}`;
  const asked = at => fitted(x, at, 19, width - 12, request, { color: "var(--ink)" });
  const answer = at => fitted(x, at, 19, width - 12, call.answer, { "font-weight": 700 });
  if (stage.least) return [asked(y - 14), answer(y + 15)];
  return [fitted(x, y - 26, 17, width - 12, `${words.client} → S${call.member + 1}`, { color: "var(--client)" }), asked(y - 2), answer(y + 24)];
}

// Whatever the answer is, the line is a solid arrow in the clients' own colour: red and broken lines are cut links.
function callPicture(call, box, to) {
  const { x, y, width, height } = box;
  const length = Math.hypot(to.x - x, to.y - y) - stage.radius - 12, angle = Math.atan2(to.y - y, to.x - x) * 180 / Math.PI;
  const arrow = make("path", { d: `M0 0H${length - 14}v-7l14 7l-14 7v-7`, transform: `translate(${x} ${y}) rotate(${angle})` });
  return make("g", { class: `call ${call.look}` }, box.hasArrow ? arrow : "",
    make("rect", { x: x - width / 2, y: y - height / 2, width, height, rx: 8, "data-part": "client" }), ...callTexts(call, box));
}

// Returns the clients' boxes.
let clientBoxes = [];
function drawClients(calls, places, fences, taken) {
  update($("calls"), [calls, places, fences, stage], () => {
    clientBoxes = [];
    for (const [i, call] of calls.entries())
      clientBoxes.push(placeClient(cornerBox(i), places[call.member], fences, [...taken, ...clientBoxes]));
    return calls.map((call, i) => callPicture(call, clientBoxes[i], places[call.member]));
  });
  return clientBoxes;
}

function drawRing(moment, state) {
  const { members } = moment;
  stage = measureStage(moment.page.views.projector, members.length);
  const places = members.map(member => placeOf(member.position, members.length));
  const calls = moment.rest.calls.slice().reverse().sort((a, b) => places[a.member].x - places[b.member].x); // so their arrows do not cross
  set($("ring"), { viewBox: `0 0 ${stage.width} ${stage.shownHeight}` });

  const fences = fencesOf(members), taken = [...places.map(bodyBox), ...places.map(roleBox)];
  drawLinks(moment, places);
  update($("partitions"), fences, () => fences.map(fencePicture));
  taken.push(...drawClients(calls, places, fences, taken));
  drawMembers(moment, state, places);
  drawMessages(moment, state, places, taken);
}
