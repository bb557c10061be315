// The side panel: one person, what they do, what went wrong and how to help, and everything you can do.
import { showSums } from "../costs.js";
import { el } from "../dom.js";
import { get } from "../feed.js";
import { guidance } from "../parts/condition.js";
import { button } from "../parts/button.js";
import { menu } from "../parts/menu.js";
import { closePanel, fillPanel } from "../parts/panel.js";
import { pill } from "../parts/pill.js";
import { jobProgress } from "../parts/progress.js";
import { until } from "../parts/until.js";
import { hasPicture, picture, placeholderOf } from "../pictures.js";
import { cannotStart, held, jobsOf, participants, pauseOf, personOf, runs, sentence, shortName, statusOf, titleOf, waits } from "../status.js";
import { now, view } from "../store.js";
import { cardFor } from "../verbs/cards.js";
import { say } from "../verbs/class.js";
import { forPerson } from "../verbs/do.js";
import { push } from "../verbs/handouts.js";
import { again, cancel, toFront } from "../verbs/jobs.js";
import { block, boost, limits, lowerHand, pausePerson, workspace } from "../verbs/people.js";
import { bytes, clock, count, place, span, upper } from "../words.js";
import { refusedList } from "./refused.js";
import { closeResults, resultsOf, takes } from "./results.js";

let shown = "";
let changed = () => {};
let refused = []; // the newest requests of theirs that went wrong

export const shownPerson = () => shown;

/** onPerson is told when another person is shown, so that their tile is marked. */
export const onPerson = (f) => {
  changed = f;
};

/** openPerson shows somebody; asked again for the same person it closes the panel. */
export function openPerson(name) {
  if (shown === name) return closePanel();
  if (!shown) closePanel(); // It may be showing Needs attention.
  shown = name;
  refused = [];
  drawPerson();
  document.getElementById("panel").scrollTop = 0;
  loadTroubles();
  return changed();
}

addEventListener("hashchange", () => shown && closePanel());

/** loadTroubles asks all gateways what they refused this person, while the panel is open. */
async function loadTroubles() {
  const name = shown;
  while (name && shown === name) {
    const [why, t] = await get(`api/troubles?of=${encodeURIComponent(name)}`);
    if (shown !== name) return;
    if (!why) refused = t.requests.slice(0, 5);
    changed();
    await new Promise((done) => setTimeout(done, 5000));
  }
}

/** stepPerson goes to the next person (1) or the one before (-1), in the order of the wall. */
export function stepPerson(by) {
  const people = participants(view);
  if (!people.length) return;
  const i = people.findIndex((p) => p.name === shown);
  const { name } = people.at((i + by) % people.length);
  openPerson(name);
  document.getElementById(`tile-${name}`)?.scrollIntoView({ block: "nearest" });
}

export function drawPerson() {
  if (!shown) return;
  const p = personOf(view, shown);
  if (!p.used) return closePanel(); // they were removed
  const s = statusOf(view, p, now());
  const jobs = jobsOf(view, shown);
  const ended = view.recent.filter((j) => j.user === shown);
  const paused = Boolean(pauseOf(view, `user/${shown}`));
  const pieces = [
    ["header", { title: p.title, flag: s.flag, tone: s.tone, icon: s.icon }, header],
    ["picture", { name: p.name, there: hasPicture(p.name), live: Boolean(s.runs), placeholder: placeholderOf(p.name) }, hero],
    ["question", p.hand > 0 && question(p), help],
    ["trouble", trouble(p, s, ended), help],
    ["deeds", { name: p.name, disabled: p.disabled, paused, look: p.look }, deeds],
    ["declined", p.view_declined > now() - 3_600_000 && p.view_declined, declined],
    ["priority", p.priority_until > now() && p.priority_until, priority],
    ["work", jobs.length > 0 && { jobs, paused: view.head.paused }, work],
    ["results", resultsOf(shown, ended[0]?.id ?? "", changed), takes],
    ["refused", refused.length > 0 && refused, wrong],
    ["use", { name: p.name, used: p.used, disk: p.disk, bound: p.disk_bound }, use],
  ];
  const onclose = () => {
    shown = "";
    closeResults();
    changed();
  };
  fillPanel(p.title, pieces, { from: `#tile-${shown}, [data-open="${shown}"]`, onclose });
}

const header = (p) =>
  el("header", el("h2.cut", p.title), p.flag && pill(p.flag, p.tone, { icon: p.icon, loud: true }),
    button("", { icon: "back", label: "Previous person", look: "plain", "data-repeats": true, press: () => stepPerson(-1) }),
    button("", { icon: "next", label: "Next person", look: "plain", "data-repeats": true, press: () => stepPerson(1) }),
    button("", { icon: "close", label: "Close", look: "plain", press: closePanel }));

/**
 * The frame is always rendered, so that the first picture doesn't move the buttons below it.
 * @param {{ name: string, there: boolean, live: boolean, placeholder: string }} preview
 * @returns {HTMLElement}
 */
function hero({ name, there, live, placeholder }) {
  const alt = live ? "Live preview or latest result" : "Latest result";
  return el("section", el("div.hero", picture(name, { alt: there ? alt : "" }), el("span.tile-none", placeholder)));
}

const question = (p) => ({ name: p.name, tone: "call", what: p.hand_text || "Has a question", cure: `Hand raised for ${span(Math.max(60_000, now() - p.hand))}.${p.online ? "" : " They're offline at the moment."}` });

/** trouble is what is wrong in plain words, and the cure; null when all is well. */
function trouble(p, s, ended) {
  if (!p.error) return null;
  const what = p.failures > 1 ? `${p.error} (${p.failures} times)` : p.error;
  return { name: p.name, tone: "bad", what: s.runs ? `Previous job: ${what}` : what, advice: p.advice, cure: p.cure ?? "", job: ended.find((j) => j.state === "failed") };
}

function help({ name, tone, what, advice, cure, job }) {
  const who = shortName(view, name);
  const main = { icon: "say", look: "main", acts: true };
  const asked = () => [
    button("Reply", { ...main, press: () => say([name], "", { hand: view.people.find((p) => p.name === name)?.hand }) }),
    button("Lower hand", { icon: "check", acts: true, press: () => lowerHand(name) }),
  ];
  const failed = () => [
    button(`Message ${who}`, { ...main, press: () => say([name], advice || cure) }),
    job && button("Retry", { icon: "retry", acts: true, press: () => again(job) }),
  ];
  return el("section", el("div.trouble", { "data-tone": tone }, el("b", what), guidance({ advice, cure }), el("span.line", tone === "call" ? asked() : failed())));
}

/** deeds is everything you can do for somebody, always in the same place. */
function deeds({ name, disabled, paused, look }) {
  const all = [
    ["Message", "say", () => say([name])],
    [look ? "View workspace" : "Ask to view", "eye", () => workspace(name)],
    ["Send workflow", "send", () => push([name])],
    ["Prioritise", "front", () => boost(name)],
    ["Sign-in card", "qr", forPerson(cardFor, name)],
    ["Limits", "gauge", forPerson(limits, name)],
    [paused ? "Resume" : "Pause", paused ? "play" : "pause", () => pausePerson(name)],
    [disabled ? "Unblock" : "Block", "block", forPerson(block, name)],
  ];
  return el("section", el("div.grid-deeds", all.map(([words, icon, press]) => button(words, { icon, press, acts: true }))));
}

/** @type {() => HTMLElement} */
const declined = () => el("section", el("p.quiet", "They declined to let you view their workspace."));

/** @type {(end: number) => HTMLElement} */
const priority = (end) => el("section", el("p.quiet", `Their jobs have priority until ${clock(end)}.`));

function work({ jobs, paused }) {
  const when = (j) => {
    if (runs(j)) return j.expected_end ? until(j.expected_end) : "running";
    if (held(j)) return "on hold";
    if (cannotStart(j) && !paused) return "waiting";
    return j.expected_start && !paused ? `${place(j.position)}, ${clock(j.expected_start)}` : place(j.position);
  };
  const acts = (j) => [
    j.position > 1 && { icon: "front", words: "Move to front", run: () => toFront([j.id]) },
    { icon: "close", words: "Cancel", danger: true, run: () => cancel([j.id]) },
  ];
  const stop = (j) => button("", { icon: "close", label: `Cancel ${titleOf(view, j)}`, look: "plain", acts: true, press: () => cancel([j.id]) });
  const more = (j) => (j.position > 1 ? button("", { icon: "more", label: `Actions for ${titleOf(view, j)}`, look: "plain", press: (e) => menu(e.currentTarget, acts(j)) }) : stop(j));
  const detail = (j) => j.stage ?? (cannotStart(j) && !paused ? sentence(view, j.reason) : "");
  const row = (j) =>
    el("li", el("span.cut", titleOf(view, j)), el("span.quiet", when(j)), more(j), detail(j) && el("span.sub", detail(j)), runs(j) && jobProgress(j.id, titleOf(view, j)));
  return el("section", el("h3", upper(`${count(jobs.length, "job")} in the queue`)), el("ul.jobs", jobs.map(row)));
}

const wrong = (list) => el("section", el("h3", "Rejected requests"), refusedList(list));

function use(p) {
  const rows = [
    ["GPU time", [p.used.gpu ? span(p.used.gpu) : "None yet", showSums(p.used.cost, view.display)].filter(Boolean).join(", ")],
    ["Storage", p.bound ? `${bytes(p.disk)} of ${bytes(p.bound)}` : bytes(p.disk)],
    ["Username", p.name],
  ];
  return el("section", el("h3", "Usage"), el("dl.use", rows.map(([name, value]) => el("div", el("dt", name), el("dd", value)))));
}
