// What can be done with jobs. Every verb takes a list of ids: one row and ten marked rows are the same.
import { el } from "../dom.js";
import { dialog } from "../parts/dialog.js";
import { runs, titleOf, waits } from "../status.js";
import { view } from "../store.js";
import { count, upper } from "../words.js";
import { act, can } from "./do.js";

const all = () => [...view.queue, ...view.recent];
const find = (id) => all().find((j) => j.id === id);
const refs = (ids) => ids.map(find).filter(Boolean).map(({ user, prompt_id }) => ({ user, prompt_id }));
const about = (ids) => (ids.length === 1 ? `“${titleOf(view, find(ids[0]) ?? { number: "" })}”` : count(ids.length, "job"));

/** inLine are the ids among those that wait, in the order of the queue. */
const inLine = (ids) => view.queue.filter((j) => waits(j) && ids.includes(j.id)).map((j) => j.id);

/** before is the action that puts jobs before another one; null is the end. */
const before = (ids, id) => ({ verb: "move", jobs: refs(ids), before: id ? refs([id])[0] : undefined });

/** back gives jobs the places that they had of themselves. */
const back = (ids) => ({ verb: "unmove", jobs: refs(ids) });

export const move = can((ids, id) => {
  const moved = inLine(ids);
  return moved.length && act(before(moved, id), `Moved ${about(moved)}.`, back(moved));
});

export const toFront = can((ids) => {
  const moved = inLine(ids);
  return moved.length && act({ verb: "front", jobs: refs(moved) }, `Moved ${about(moved)} to the front.`, back(moved));
});

export const startNow = can((ids) =>
  act({ verb: "now", jobs: refs(ids) }, `${upper(about(ids))} will start as soon as possible. Running jobs may be interrupted.`));

/** step moves one job a place up (-1) or down (1). */
export const step = can((id, by) => {
  const line = view.queue.filter(waits);
  const i = line.findIndex((j) => j.id === id);
  if (i < 0 || !line[i + by]) return;
  act(before([id], (by < 0 ? line[i - 1] : line[i + 2])?.id));
});

/** @type {(ids: string[], followers?: number) => unknown} followers counts the waiting full renders to cancel too: all or none. */
export const cancel = can((ids, followers = 0) => {
  const go = () => act({ verb: "cancel", jobs: refs(ids), followers: followers > 0 }, `Cancelled ${about(ids)}.`);
  const running = ids.map(find).filter((j) => j && runs(j)).length;
  const lost = running ? "The running job's progress will be lost." : "The jobs will be removed from the queue, and their owners will see that you cancelled them.";
  const charged = ids.map(find).some((j) => j?.paid && runs(j)) && " Paid jobs that have started are still charged to their owners.";
  const also = followers > 0 && ` This also cancels ${count(followers, "full render")} waiting for an earlier shot.`;
  if (!running && !followers && ids.length === 1) return go();
  return dialog({
    title: `Cancel ${about(ids)}?`, yes: ids.length === 1 ? "Cancel job" : "Cancel jobs", no: ids.length === 1 ? "Keep job" : "Keep jobs",
    danger: true, do: go, body: el("p", running > 1 ? "The running jobs' progress will be lost." : lost, charged, also),
  });
});

/** again queues a job that has ended, as its owner would. */
export const again = can((j) => act({ verb: "retry", user: j.user, prompt_id: j.prompt_id }, `“${titleOf(view, j)}” is back in the queue.`));
