// A poster or proxy can arrive after its job has ended, and the dashboard gets no event for it, so it checks for a while.
import { way } from "../parts/file.js";

const second = 1000,
  recent = 300 * second,
  patience = 120 * second;

/**
 * @typedef {object} Take
 * @property {string} id
 * @property {string} kind
 * @property {number} at
 * @property {{filename: string}} file
 * @property {boolean} [poster]
 * @property {boolean} [proxy]
 * @property {string} [v]
 * @property {number} [length_ms]
 */

/**
 * A proxy arrives together with its poster. Images that a browser can show need neither, unless they may be animated.
 * @param {Take} take
 * @returns {boolean}
 */
const lacksPoster = (take) =>
  !take.poster && (take.kind === "film" || (take.kind === "picture" && (!way(take) || /\.(webp|gif)$/i.test(take.file.filename))));

/** Decides when to check for posters again. Some never arrive, so it gives up on each take after two minutes. */
export class PosterWait {
  /** @type {Map<string, number>} When the wait for each take began. */
  began = new Map();
  firstList = true;

  /**
   * @param {Take[]} takes The current list, newest first.
   * @param {number} [now]
   * @returns {{delay: number, newest: number} | null} When to check, in milliseconds, and how many takes; null to stop.
   */
  next(takes, now = Date.now()) {
    let shortest = patience,
      newest = 0;
    takes.forEach((take, i) => {
      if (!lacksPoster(take)) return;
      // A take that appears later is new, whatever this computer's clock says.
      if (!this.began.has(take.id)) this.began.set(take.id, this.firstList && now - take.at > recent ? -Infinity : now);
      const waited = now - this.began.get(take.id);
      if (waited >= patience) return;
      shortest = Math.min(shortest, waited);
      newest = i + 1;
    });
    this.firstList = false;
    return newest ? { delay: Math.min(10 * second, second + shortest / 4), newest } : null;
  }
}
