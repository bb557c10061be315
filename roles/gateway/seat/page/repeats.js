// The notice about jobs that only repeat a take, as a batch with a fixed seed does.
import { stopAtRepeat } from "./autoqueue.js";

/** @typedef {{take: string, label: string, at: number, jobs?: string[], latest?: boolean}} Notice take is "" until the first of the jobs has finished. */

/** @type {Map<number, boolean>} Whether each notice is about automatic queueing, which a random seed would make endless. */
const automatic = new Map();

/** @type {(notice: Notice) => boolean} */
function isLatestByHand({ at, latest }) {
  if (!latest) return false;
  if (!automatic.has(at)) automatic.set(at, stopAtRepeat());
  return !automatic.get(at);
}

/** @type {(now: {repeats?: Notice[]}, ask: (path: string, body: object) => Promise<unknown>) => object[]} */
export const repeats = (now, ask) =>
  (now.repeats ?? []).filter(isLatestByHand).map(({ take, label, at, jobs }) => ({
    key: `repeat ${at} ${take}`,
    at,
    jobs, // The inbox keeps an item's buttons until its data changes.
    lead: "Same seed.",
    text: `${take ? `This run only repeats ${label}` : "These jobs will give identical results"}. Use a random seed instead.`,
    buttons: jobs
      ? [{ words: jobs.length > 1 || !take ? "Cancel repeats" : "Cancel run", press: () => ask("/jobs/cancel", { job_ids: jobs }) }]
      : take
        ? [{ words: "Make variations", href: `workshop/film?variations=${encodeURIComponent(take)}`, target: "_blank" }]
        : [],
  }));
