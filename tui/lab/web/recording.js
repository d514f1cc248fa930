// The engine of a recording (recording.h): it moves through the moments that the page contains.
const moments = data.moments.map(row => momentOf(row, number => data.parts[number]));
const FAST = 0.35, SLOW = 0.018; // simulated time for each unit of real time, without and with a message to watch
const AT_ONCE = 3, last = moments.length - 1;
let at = 0, clock = 0, plays = false, speed = 1, picked = null, verdict = null, lastFrame = 0;
let reminded = null; // the page whose question somebody has just tried to pass
const chosenViews = {}; // what the user has switched on or off, whatever the recording says

const viewsNow = () => ({ ...moments[at].page.views, ...chosenViews });

function toggleView(name) {
  chosenViews[name] = !viewsNow()[name];
  redraw();
}

function redraw() {
  const moment = moments[at], { page } = moment, texts = page.texts.slice(page.hasVerdict);
  if (verdict?.page === page) texts.unshift(verdict.text);
  if (page.isTask) texts.push(["dim", at < last ? words.recorded : words.recordingEnds]);
  if (reminded === page) texts.push(["task", filled(words.predict, { count: page.choices.length })]);
  const buttons = at < last && moments.some(other => other.page.waits) ? [[words.goOn, "main", afterQuestion(goOn)]] : [];
  draw({ ...moment, page: { ...page, views: viewsNow() } },
       { clock, plays, speed, texts, buttons, position: at, end: last, explained: moment.messages.includes(picked) ? picked : watched(moment)[0] });
}

// Steps stop after something new, together with what follows from it at once.
const stops = [];
const news = i => JSON.stringify([data.moments[i][1], data.moments[i][3], watched(moments[i]).map(message => message.number),
                                  { ...moments[i].rest, fired: null, firedBy: null }]); // every heartbeat fires a rule
moments.forEach((moment, i) => {
  const previous = moments[stops.at(-1)];
  if (i > 0 && i < last && news(i) === news(i - 1)) return;
  const followsAtOnce = stops.length > 1 && previous.page === moment.page && moment.time - previous.time < AT_ONCE &&
                        watched(previous).every(message => moment.messages.includes(message));
  stops[stops.length - (followsAtOnce ? 1 : 0)] = i;
});

function go(to) {
  at = Math.max(0, Math.min(last, to));
  clock = moments[at].time;
  plays = false;
  reminded = null;
  redraw();
  history.replaceState(null, "", `#${stops.findLastIndex(stop => stop <= at)}`);
}

// As in the terminal, a question that nobody has answered is passed only at the second try.
const afterQuestion = action => () => {
  const { page } = moments[at];
  if (plays || page.choices.length === 0) return action();
  verdict = null;
  if (reminded === page) return action();
  reminded = page;
  redraw();
};

function choose(choice) {
  const { choices, right } = moments[at].page;
  if (choice >= choices.length) return;
  verdict = { page: moments[at + 1].page,
              text: [choice === right ? "good" : "task", filled(choice === right ? words.right : words.wrong, { choice: choices[choice] })] };
  go(at + 1);
}

function advance(now) {
  if (!plays) return;
  clock += Math.min(Math.max(0, now - lastFrame), 100) * speed * (watched(moments[at]).length > 0 ? SLOW : FAST);
  lastFrame = now;
  // A new page, or a task that is shown, may jump in time.
  while (plays && at < last && (moments[at + 1].time <= clock || moments[at + 1].page !== moments[at].page)) {
    const wasQuiet = watched(moments[at]).length === 0;
    at++;
    if (moments[at].page !== moments[at - 1].page || (wasQuiet && watched(moments[at]).length > 0)) clock = moments[at].time;
    if (moments[at].page.waits) plays = false;
  }
  if (!plays || at === last) return go(at);
  redraw();
  requestAnimationFrame(advance);
}

function play() {
  plays = !plays && at < last;
  lastFrame = performance.now();
  redraw();
  if (plays) requestAnimationFrame(advance);
}

// While a scene plays, this skips to its end.
function goOn() {
  const next = moments.findIndex((moment, i) => i > at && moment.page.waits);
  if (plays) go(next < 0 ? last : next); else play();
}

const engine = {
  redraw, choose, seek: go, start: () => go(0), play: afterQuestion(play), setSpeed: value => { speed = value; },
  back: () => go(stops.findLast(stop => stop < at) ?? 0),
  step: afterQuestion(() => go(stops.find(stop => stop > at) ?? last)),
  touch(layer, name) {
    if (layer !== "messages") return;
    picked = moments[at].messages.find(message => String(message.number) === name);
    plays = false;
    redraw();
  },
  press(key) {
    const keys = { Home: this.start, End: () => go(last), ArrowLeft: this.back, PageUp: this.back, " ": this.play,
                   ArrowRight: this.step, PageDown: this.step, Enter: afterQuestion(goOn) };
    for (const [name, letter] of Object.entries(VIEWS)) keys[letter] = () => toggleView(name);
    const action = /^[1-9]$/.test(key) ? () => choose(key - 1) : keys[key];
    action?.();
    return Boolean(action);
  },
};

speak(data);
// page.html#12 shows the twelfth step.
(window.onhashchange = () => go(stops[Math.min(stops.length - 1, Number(location.hash.slice(1)) || 0)] ?? 0))();
