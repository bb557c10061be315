// The progress of the running job: one bar for the whole job, and its stage in words.
import { $ } from "./dom.js";
import { about } from "./words.js";

/**
 * @typedef {object} JobProgress The data of a workshop_progress message.
 * @property {string} prompt_id
 * @property {number} percent Of the whole job.
 * @property {string} stage For example "Sampling, pass 1 of 2".
 * @property {number} [step] Of the running node, if it counts steps.
 * @property {number} [steps]
 */

/** @typedef {JobProgress & { first?: { step: number, at: number } }} Tracked first is the earliest step seen of the running node. */

/** @type {Map<string, Tracked>} By prompt ID. A message can arrive before the page knows that its job is running. */
const latest = new Map();

const maxTracked = 20;

/**
 * Records a progress message and shows it if its job is on the page.
 * @param {JobProgress} progress
 */
export function updateProgress(progress) {
  const { prompt_id: id, stage, step = 0, steps } = progress;
  const before = latest.get(id);
  const sameNode = before?.first && before.stage === stage && before.steps === steps && (before.step ?? 0) <= step;
  latest.delete(id);
  latest.set(id, { ...progress, first: sameNode ? before.first : { step, at: Date.now() } });
  if (latest.size > maxTracked) latest.delete(latest.keys().next().value);
  showProgress();
}

/** Shows the latest progress of the job on the page, in the tab's title too. */
export function showProgress() {
  const bar = $(".now .progress"), progress = latest.get(bar?.dataset.job);
  if (!progress) return;
  bar.setAttribute("aria-valuenow", progress.percent);
  bar.firstChild.style.setProperty("--done", progress.percent);
  $(".now .stage-name").textContent = describe(progress);
  $(".now .when").textContent = `${progress.percent}%`;
  document.title = `${progress.percent}% ${$("#now").textContent}`;
}

/**
 * @param {Tracked} progress
 * @returns {string} For example "Sampling, pass 1 of 2 · Step 5 of 20, about 40 s left in this stage".
 */
function describe({ stage, step = 0, steps, first }) {
  if (!steps) return stage;
  const secondsLeft = step > first.step ? ((Date.now() - first.at) / 1000 / (step - first.step)) * (steps - step) : 0;
  return `${stage} · Step ${step} of ${steps}${secondsLeft ? `, ${about(secondsLeft)} left in this stage` : ""}`;
}
