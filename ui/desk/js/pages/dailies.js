// Overnight renders: the cut's drafts and starred ones to queue, and each finished render beside its draft.
import { setting } from "../parts/differ.js";
import { $, act, button, el, icon, link, parts } from "../parts/dom.js";
import { frame } from "../parts/frame.js";
import { get, onQueueChange, post } from "../parts/gate.js";
import { head as fileHeader } from "../parts/head.js";
import { queueOvernight } from "../parts/new-take.js";
import { still } from "../parts/still.js";
import { called, shotOf, title } from "../parts/take-names.js";
import { clock, count } from "../parts/words.js";

/** @type {(takes: object[]) => void} */
const tonight = (takes) => queueOvernight(takes, () => act(read()));

const pathOf = ({ file }) => [file.subfolder, file.filename].filter(Boolean).join("/");

function hours({ from, until, open, spent_percent: spent }) {
  if (!until) return "No overnight session is scheduled yet. Any renders you add will stay queued until your instructor schedules one.";
  if (!open) return `Scheduled from ${clock(from)} until ${clock(until)}. Everyone gets an equal share of GPU time.`;
  const budget = spent ? ` ${spent}% of tonight's budget has been used. If it runs out, the remaining renders will wait for the next overnight session.` : "";
  return `Renders will run on idle GPUs until ${clock(until)}.${budget}`;
}

const head = ({ words, ids }) => el("header.head", el("div", el("h1.far", "Overnight renders"), el("p.quiet", words)),
  ids.length > 0 && link("Download with contact sheet", `takes/home.zip?only=${ids}`, { icon: "save", download: true }));

/** @type {(heading: string, takes: any[]) => HTMLElement} */
const draftGroup = (heading, takes) => el("div.shot",
  el("div.line", el("h3.grow", heading),
    button(`Render ${count(takes.length, "take")} tonight`, { look: "main", acts: true, press: () => tonight(takes) })),
  el("div.drafts", takes.map((t) => el("button", { type: "button", onclick: () => tonight([t]) }, still(t), called(t)))));

const byShot = (heading) => (shots) => el("section.stack", el("h2", heading), shots.map((takes) => draftGroup(shotOf(takes[0]), takes)));

const states = {
  waiting: ["clock", "Waiting"], yielding: ["clock", "Waiting"], rendering: ["play", "Rendering"],
  failed: ["alert", "Failed"], cancelled: ["close", "Stopped"], done: ["check", "No new take"],
};

const blank = (shape, words) => el("div.still", el("span.plain", icon(shape), words));

/**
 * Finds the render of a draft: the result of the same save node at the same position in its batch.
 * @param {object | undefined} draft
 * @param {object[]} made the takes of the overnight job
 * @returns {object | undefined}
 */
function renderOf(draft, made) {
  if (!draft?.item) return made.find((t) => t.kind === draft?.kind) ?? made[0];
  return made.find((t) => t.item === draft.item);
}

/**
 * One job renders a whole batch again, so the other starred takes of the draft's job get a row too.
 * @param {object[]} dailies
 * @param {object[]} takes
 * @returns {object[]}
 */
function withBatches(dailies, takes) {
  const named = new Set(dailies.map((d) => d.draft));
  const starredByJob = Map.groupBy(takes.filter((t) => t.mark === "star" && t.job && !named.has(t)).reverse(), (t) => t.job);
  return dailies.flatMap((d) => [d, ...(starredByJob.get(d.draft?.job) ?? []).map((draft) => ({ ...d, draft, sibling: true }))]);
}

/**
 * Shows the size that a render's file really has, because models round the size that was requested.
 * @param {object} result
 * @returns {HTMLElement}
 */
function deliveredSize(result) {
  const line = el("p", { hidden: true });
  fileHeader(result).then(({ pixels }) => {
    line.hidden = !pixels;
    line.textContent = pixels ? `Delivered at ${pixels.join(" × ")}` : "";
  });
  return line;
}

function daily({ id, draft, name, made, changes, state, why, sibling }) {
  const result = renderOf(draft, made);
  const remove = () => act(post(`dailies/${id}/remove`, {}).then(read));
  const again = draft && !sibling && !["rendering", "yielding"].includes(state);
  return el("li.daily",
    el("figure", draft ? still(draft) : blank("bin", "Deleted"), el("figcaption", "Draft")),
    el("figure", result ? still(result) : blank(...states[state]), el("figcaption", result ? called(result) : "Final render")),
    el("h3", draft ? title(draft) : name),
    result && deliveredSize(result),
    el("p.quiet", result && "Requested: ", changes.map((c) => `${setting(c.name)} ${c.from} → ${c.to}`).join(" · ")),
    why && el("p", why),
    el("div.line",
      result && link(draft ? "Compare" : "View", `film#${result.id}${draft ? `+${draft.id}` : ""}`, { icon: "compare" }),
      again && button(state === "waiting" ? "Edit" : "Queue again", { press: () => tonight([draft]) }),
      !sibling && button(state === "rendering" ? "Stop" : "Remove", { look: "plain", press: remove })));
}

const sheet = (words) => (list) => el("section.stack", el("h2", words), el("ul.dailies", list.map(daily)));

const nothing = () => el("div.shot", el("h2", "Draft by day, render by night"),
  el("p", "Star your best takes, then come back here to re-render them with more steps, a higher resolution or a better model. ",
    "The final versions will render after class."),
  el("div.line", link("Go to Film", "film", { icon: "star", look: "main" })));

let reads = 0;

async function read() {
  const number = ++reads, [night, { takes }, cut] = await Promise.all([get("dailies"), get("takes"), get("cut?ids=1").catch(() => ({ ids: [] }))]);
  if (number !== reads) return; // a later request has newer data
  const all = night.dailies.map((d) => ({
    ...d, name: d.draft, draft: takes.find((t) => pathOf(t) === d.draft),
    made: takes.filter((t) => d.job && t.job === d.job),
  }));
  // One job makes a whole batch: its takes are one draft.
  const jobs = new Set(all.flatMap((d) => [d.draft?.job, d.job]));
  const isNewDraft = (t) => t?.job && !jobs.has(t.job) && jobs.add(t.job);
  const inCut = cut.ids.map((id) => takes.find((t) => t.id === id)).filter(isNewDraft);
  const drafts = takes.filter((t) => t.mark === "star" && isNewDraft(t));
  const shots = (list) => [...Map.groupBy(list, (t) => t.shot_id).values()];
  const some = (list) => list.length > 0 && list;
  parts($("#main"), [
    ["head", { words: hours(night), ids: all.flatMap((d) => d.made.map((t) => t.id)).slice(0, 600) }, head],
    ["cut", some(shots(inCut)), byShot("Drafts in your cut")],
    ["starred", some(shots(drafts)), byShot("Starred drafts")],
    ["open", some(withBatches(all.filter((d) => !d.job).reverse(), takes)), sheet("Queued")],
    ["ended", some(withBatches(all.filter((d) => d.job), takes)), sheet("Contact sheet")],
    ["nothing", !all.length && !drafts.length && !inCut.length, nothing],
  ]);
}

frame("Overnight");
act(read());
const quietly = () => document.hidden || read().catch(() => {}); // it is tried again
onQueueChange(quietly);
setInterval(quietly, 30_000); // the night's hours come with no message
document.addEventListener("visibilitychange", quietly);
