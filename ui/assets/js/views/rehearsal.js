// The progress and result of the latest rehearsal, on the checklist and the Plan page.
import { showSums } from "../costs.js";
import { el, parts } from "../dom.js";
import { button } from "../parts/button.js";
import { plan } from "../plan.js";
import { view } from "../store.js";
import { stopRehearsal } from "../verbs/rehearse.js";
import { clock, day, joined, upper } from "../words.js";
import { fixButtons } from "./fixes.js";
import { playJobs } from "./results.js";
import { revealCard } from "./reveal.js";

/**
 * @typedef {object} Attempt
 * @property {string} heading
 * @property {string} detail
 * @property {boolean} running
 * @property {boolean} failed
 * @property {boolean} rehearsed Whether the plan's rehearsal belongs to it.
 * @property {string} [machine] The machine that was rented for it.
 * @property {boolean} [deleting]
 * @property {string[]} [warnings]
 */

export const attemptPanel = el("div.attempt.line.wrap", { hidden: true });

/** @type {(check: API.RentCheck, rehearsal: API.Rehearsal) => Attempt} */
function rentedAttempt(check, rehearsal) {
  const position = check.steps.findIndex((step) => step.running),
    current = check.steps[position];
  const cost = showSums(check.cost, plan.costs.display);
  return {
    heading: current ? `Step ${position + 1} of ${check.steps.length}: ${current.title}` : check.words,
    detail: joined([upper(current?.detail ?? ""), cost && `${current ? "Cost so far" : "Cost"}: about ${cost}`]),
    running: Boolean(current),
    failed: check.steps.some((step) => step.result === "failed"),
    rehearsed: rehearsal.began > check.began,
    machine: check.machine,
    deleting: current?.step === "delete",
    warnings: check.steps.flatMap((step) => step.warning || []),
  };
}

/** @returns {Attempt | null} */
function latestAttempt() {
  const { rent_check: check, rehearsal } = plan ?? {};
  if (check && rehearsal.began <= check.began + check.millis) return rentedAttempt(check, rehearsal);
  if (!rehearsal?.began) return null;
  const { ended, words, runs } = rehearsal;
  return {
    heading: `${ended ? "Last rehearsal" : "Rehearsing"}: ${words}`,
    detail: ended ? `Finished on ${day(ended)}, ${clock(ended)}` : upper(runs.find((run) => !run.result)?.words ?? ""),
    running: !ended,
    failed: runs.some((run) => run.cure),
    rehearsed: !rehearsal.trial,
    warnings: [...new Set(runs.flatMap((run) => (run.flat ? run.advice : [])))],
  };
}

/** @returns {boolean} */
export const isRehearsing = () => Boolean(latestAttempt()?.running);

let watching = false;

/** Keeps an attempt that ended while another page was open from playing unasked. */
export const stopWatching = () => (watching = false);

/** @type {(attempt: Attempt) => { template: string, job: any }[]} */
const playableRuns = ({ rehearsed, running }) =>
  rehearsed && !running ? plan.rehearsal.runs.filter((run) => run.result === "passed" && run.files) : [];

/** @type {(run: { template: string, job: any }) => { user: string, prompt_id: string, title: string }} */
const jobOf = ({ job, template }) => ({ ...job, title: `Rehearsal: ${template}` });

/** Plays the result of an attempt that has just passed. Call it whenever the plan has been read. */
export function playWhenFinished() {
  const attempt = latestAttempt();
  if (!attempt) return;
  const jobs = playableRuns(attempt).map(jobOf);
  if (watching && jobs.length && !attempt.failed && plan.rehearsal.passed) playJobs(jobs);
  watching = attempt.running;
}

/** @type {(attempt: Attempt & { offer?: API.Problem }) => HTMLElement} */
const describe = ({ heading, detail, failed, warnings = [], offer }) =>
  el(
    "div.grow",
    el(failed ? "b.tone" : "b", { "data-tone": failed && "bad" }, heading),
    detail && el("span.sub", detail),
    warnings.map((text) => el("span.sub.tone", { "data-tone": "hold" }, text)),
    offer && el("span.sub", `${offer.summary} ${offer.advice}`),
  );

/** Draws the panel from the plan. */
export function drawAttempt() {
  const attempt = latestAttempt();
  attemptPanel.hidden = !attempt;
  if (!attempt) return;
  const { running, failed, machine, deleting } = attempt,
    runs = playableRuns(attempt);
  const jobs = runs.map(jobOf),
    video = runs.some((run) => view.templates.some((t) => t.name === run.template && t.makes === "video"));
  const offer = plan.release?.offer;
  attemptPanel.toggleAttribute("data-failed", failed);
  parts(attemptPanel, [
    ["words", { ...attempt, offer }, describe],
    [
      "play",
      jobs.length > 0 && jobs,
      () => button(video ? "Play the video" : "View the result", { icon: "play", press: () => playJobs(jobs) }),
    ],
    ["tested", offer, () => el("div.line", fixButtons(offer))],
    ["report", failed, () => button("View report", { press: () => revealCard("plan", "Rehearsal report") })],
    ["stop", running && !deleting && [machine], () => button("Stop", { acts: true, press: () => stopRehearsal(machine) })],
  ]);
}
