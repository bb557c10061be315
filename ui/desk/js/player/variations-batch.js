// Finds the takes that were queued together.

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
