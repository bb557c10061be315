// Finds the takes that were queued together, and offers to play them.
import { el, icon } from "./dom.js";
import { shotOf } from "./player.js";

export const maxTogether = 4;

/**
 * Returns the takes that were queued together with a take, oldest first. A job that saved several files has one of them.
 * @param {any} take
 * @param {any[]} takes
 * @returns {any[]} Empty unless there are at least two.
 */
export function batchOf(take, takes) {
  const sameBatch = takes.filter((t) => take?.batch && t.batch === take.batch && t.kind === take.kind);
  const batch = [...Map.groupBy(sameBatch, (t) => t.job).values()].map((saved) => saved.find((t) => t.item === take.item) ?? saved[0]);
  return batch.length > 1 ? batch.sort((a, b) => a.n - b.n).slice(0, maxTogether) : [];
}

/**
 * Returns the newest take if it is part of a batch, and its shot has no more jobs to run.
 * @param {any[]} takes Newest first.
 * @param {{workflow_id?: string}[]} jobs The participant's unfinished jobs.
 * @returns {any}
 */
export const finishedBatch = (takes, jobs) => batchOf(takes[0], takes).length > 0 && !jobs.some((job) => job.workflow_id === takes[0].shot_id) && takes[0];

/** @type {(take: any, action: HTMLElement) => HTMLElement} */
export const batchNotice = (take, action) => el("div.notice.batch", { "data-tone": "go", role: "status" },
  icon("check"), el("p", el("b", "Your variations are ready."), ` Compare the new takes of ${shotOf(take)} and star the best.`), action);
