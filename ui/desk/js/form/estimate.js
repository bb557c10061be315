// What jobs will cost, and the limits that they would exceed.
import { el } from "../parts/dom.js";
import { get } from "../parts/gate.js";
import { about, clock, upper } from "../parts/words.js";

/** @typedef {{gpu_ms?: number, starts_at?: number, finish_by?: number, allowance_ms?: number, note?: string}} Estimate Of one job. */

export const typingPause = 200; // milliseconds

/** @type {Map<string, Promise<any>>} */
const pending = new Map();

/** @type {(query: string) => Promise<any>} Reads GET new once for simultaneous callers. Errors give undefined, because queueing reports them. */
export function preview(query) {
  if (!pending.has(query)) {
    const form = get(`new?${query}`).catch(() => undefined);
    pending.set(query, form);
    form.then(() => pending.delete(query));
  }
  return pending.get(query);
}

/** @type {(jobs: Estimate[]) => number} In milliseconds, or NaN if any is unknown. */
export const totalTime = (jobs) => jobs.reduce((sum, job) => sum + (job.gpu_ms || NaN), 0);

/** @type {(text: string | false) => HTMLElement} */
export const warning = (text) => el("span.over-limit", { hidden: !text }, text);

/** @type {(jobs: Estimate[]) => string} */
function exceededLimit(jobs) {
  const [{ starts_at: start, finish_by: end, allowance_ms: left }] = jobs;
  if (left === 0) return "Your GPU allowance is used up, counting the jobs that you have queued.";
  if (totalTime(jobs) > left) return `This exceeds your GPU allowance (${about(left / 1000)} left).`;
  return Math.max(start, Date.now()) + totalTime(jobs) > end ? `This may not finish before class ends at ${clock(end)}.` : "";
}

/** @type {(jobs: Estimate[]) => HTMLElement[]} The GPU time, when the first job would start, and a warning. */
export function describeEstimate(jobs) {
  const total = totalTime(jobs),
    [{ starts_at: start }] = jobs;
  return [
    el("b", total ? `${upper(about(total / 1000))} of GPU time` : "GPU time not known yet"),
    el("span", start > 0 && (start - Date.now() < 30_000 ? "Starts now." : `Starts at about ${clock(start)}.`)),
    warning(exceededLimit(jobs)),
  ];
}
