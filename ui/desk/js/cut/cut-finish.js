// The timing of a cut's fades and soundtrack. It must agree with roles/gateway/internal/films/cut/finish.go.
import { fps } from "./cut-timeline.js";

/** @typedef {import("./cut-timeline.js").Timeline} Timeline */
/** @typedef {{id: string, name: string, offset: number, level: number, fade_in: number, fade_out: number, seconds: number}} Soundtrack In seconds and dB. */
/** @typedef {{soundtrack: Soundtrack | null, fade_in: number, fade_out: number}} Finish As it is saved. */

/**
 * @typedef {object} PlacedSound In timeline frames.
 * @property {string} name
 * @property {import("./cut-timeline.js").Source} [source] Missing if the file is gone.
 * @property {number} start
 * @property {number} in
 * @property {number} length
 * @property {number} fadeIn
 * @property {number} fadeOut
 * @property {number} level In dB.
 */

/** @typedef {{fadeIn: number, fadeOut: number, sound?: PlacedSound}} PlacedFinish */

/** @type {(timeline: Timeline, finish: Finish, sounds: import("./cut-timeline.js").Source[]) => PlacedFinish} */
export function placeFinish({ clips, rate, frames: total }, { soundtrack, fade_in: from, fade_out: to }, sounds) {
  if (!clips.length) return { fadeIn: 0, fadeOut: 0 };
  const frames = (/** @type {number} */ seconds) => Math.round(seconds * fps(rate));
  const room = (/** @type {{length: number}} */ clip) => Math.floor((clip.length - 1) / (clips.length === 1 && from && to ? 2 : 1));
  const fades = { fadeIn: Math.min(frames(from), room(clips[0])), fadeOut: Math.min(frames(to), room(clips.at(-1))) };
  if (!soundtrack) return fades;
  const offset = frames(soundtrack.offset),
    start = Math.max(0, offset),
    skipped = Math.max(0, -offset);
  const length = Math.min(total - start, soundtrack.seconds ? frames(soundtrack.seconds) - skipped : Infinity);
  if (length <= 0) return fades;
  const fadeIn = Math.min(frames(soundtrack.fade_in), length),
    fadeOut = Math.min(frames(soundtrack.fade_out), length - fadeIn);
  const { id, name, level } = soundtrack;
  return { ...fades, sound: { name, source: sounds.find((sound) => sound.id === id), start, in: skipped, length, fadeIn, fadeOut, level } };
}

/** @type {(fades: {fadeIn: number, fadeOut: number}, at: number, end: number) => number} The gain, from 0 to 1, at a position between 0 and end. */
export const faded = ({ fadeIn, fadeOut }, at, end) =>
  Math.max(0, Math.min(1, fadeIn ? at / fadeIn : 1, fadeOut ? (end - at) / fadeOut : 1));
