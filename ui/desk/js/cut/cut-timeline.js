// A cut's timing. It must agree with roles/gateway/internal/films/cut/timeline.go, which exports and renders use.
import { called, renderedFilm } from "../parts/take-names.js";

/** @typedef {{num: number, den: number}} Rate Frames per second. */

/**
 * @typedef {object} Clip
 * @property {string} id Of its take or upload.
 * @property {number} key Tells two uses of one file apart.
 * @property {string} name
 * @property {string} [shot_id]
 * @property {Rate} rate
 * @property {number} in The first source frame.
 * @property {number} out The source frame after the last.
 * @property {number} [frames] In the whole video.
 * @property {boolean} [variable]
 * @property {boolean} [still]
 * @property {boolean} [muted]
 * @property {boolean} [fill] It fills the frame if it nearly fits.
 * @property {string} [card] The text of a title card.
 * @property {{id: string, frame: number}} [continues] The frame on which a continued take with audio starts. The ID is a draft's, for any version.
 * @property {number} width
 * @property {number} height
 */

/**
 * @typedef {object} Source A take or an upload.
 * @property {string} id
 * @property {string} name
 * @property {string} [shot_title]
 * @property {number} [n] The take's number.
 * @property {{type: string, filename: string, subfolder?: string}} file
 * @property {string} kind
 * @property {boolean} [misnamed] Its extension is that of another kind.
 * @property {number} size
 * @property {string} v
 * @property {boolean} [proxy]
 * @property {string} [shot_id]
 * @property {boolean} [starred]
 * @property {boolean} [draft]
 * @property {string} [final_of]
 * @property {string} [version_of] The ID of its take's draft, if that take has several versions.
 * @property {string} [in_use] The ID of the version that cuts show.
 */

/** @typedef {Clip & {start: number, length: number, source?: Source, joined?: boolean}} Placed In timeline frames. A gap has no source. */
/** @typedef {{rate: Rate, frames: number, width: number, height: number, clips: Placed[], finish?: import("./cut-finish.js").PlacedFinish}} Timeline */

/** @typedef {{rate: Rate, width: number, height: number, shape?: string}} Format The server decides it. A cut with a shape follows the film. */

/** @type {Format} */
export const defaultFormat = { rate: { num: 24, den: 1 }, width: 1920, height: 1080 };

const phaseUnits = 1000; // in one source frame

/** @type {(rate: Rate) => number} */
export const fps = ({ num, den }) => num / den;

/** @type {(frames: number, from: Rate, to: Rate) => number} */
export const rescale = (frames, from, to) => Math.round((frames * to.num * from.den) / (to.den * from.num));

/** @type {(source: Source | undefined, clip: Clip) => Source | undefined} A source's kind comes from its name, and a clip's from its content. */
function byContent(source, clip) {
  const kind = clip.still ? "picture" : "film";
  return source && !source.proxy && source.kind !== kind ? { ...source, kind, misnamed: true } : source;
}

/** @type {(clips: Clip[], sources: Map<string, Source>, format?: Format) => Timeline} */
export function layOut(clips, sources, { rate, width, height } = defaultFormat) {
  let frames = 0;
  const placed = clips.map((clip) => {
    const start = frames,
      length = Math.max(1, rescale(clip.out - clip.in, clip.rate, rate));
    frames += length;
    return { ...clip, start, length, source: byContent(sources.get(clip.id), clip) };
  });
  return { rate, frames, width, height, clips: placed };
}

/** @type {(timeline: Timeline) => Timeline} Takes a join's shared frame from the later clip, as Timeline.moveJoins does. */
export function withJoinsMoved(timeline) {
  const clips = timeline.clips.map((clip) => ({ ...clip }));
  const hasEvenFrames = (/** @type {Placed} */ { source, still, variable }) => source && !still && !variable;
  for (const [i, clip] of clips.slice(1).entries()) {
    const previous = clips[i],
      { id, frame } = clip.continues ?? {},
      isContinued = id === (previous.source?.version_of ?? previous.id) && frame === previous.out - 1;
    if (!isContinued || clip.in !== 1 || !hasEvenFrames(previous) || !hasEvenFrames(clip)) continue;
    const kept = rescale(previous.out - 1 - previous.in, previous.rate, timeline.rate),
      longest = Math.ceil((clip.out * timeline.rate.num * clip.rate.den) / (timeline.rate.den * clip.rate.num)),
      moved = Math.min(previous.length - kept, longest - clip.length);
    if (kept < 1 || moved < 1) continue;
    Object.assign(previous, { out: previous.out - 1, length: previous.length - moved });
    Object.assign(clip, { in: 0, start: clip.start - moved, length: clip.length + moved, joined: true });
  }
  return { ...timeline, clips };
}

/** @type {(clip: Clip, format: Format) => boolean} Reports whether the shapes differ by about 5% or less. */
export function nearlyFits(clip, { width, height }) {
  const ratio = (clip.width * height) / (clip.height * width);
  return Math.max(ratio, 1 / ratio) <= 1.055;
}

/** @type {(clip: Placed) => string} */
export function nameOf({ card, source, name }) {
  if (card) return `Title card: ${card.replace(/\s+/g, " ")}`;
  return renderedFilm(source?.shot_id) ? called(source) : (source?.name ?? name);
}

/** @type {(clip: Placed) => string} Leaves out the take's number and a card's text. */
export const shortNameOf = (clip) =>
  clip.card ? "Title card" : (!renderedFilm(clip.source?.shot_id) && clip.source?.shot_title) || nameOf(clip);

/** @type {(timeline: Timeline, frame: number) => number} Returns the index of the clip at a timeline frame, or -1. */
export const indexAt = ({ clips }, frame) => clips.findLastIndex((clip) => clip.start <= frame);

/** @type {(clip: Clip, rate: Rate) => boolean} Such a clip can't always show both its first and its last frame. */
const isTooFast = (clip, rate) => 10 * clip.rate.num * rate.den > 13 * clip.rate.den * rate.num;

/** @type {(clip: Placed, rate: Rate) => number} Returns how far into its first frame a clip starts, as Timeline.Phase does. */
function phaseOf(clip, rate) {
  const tooFast = isTooFast(clip, rate),
    measured = clip.rate.num > 1000 && (clip.rate.den !== 1001 || clip.rate.num % 3000 !== 0);
  if (tooFast && !measured) return 0;
  const den = clip.rate.den * rate.num,
    last = tooFast ? rescale(clip.length - 1, rate, clip.rate) : clip.out - clip.in - 1;
  const shortfall = last * den - (clip.length - 1) * clip.rate.num * rate.den,
    units = Math.floor((Math.abs(shortfall) * phaseUnits) / den);
  return (shortfall > 0 ? units + 1 : 0) + (measured ? Math.min(phaseUnits / 4, Math.floor((phaseUnits - units) / 2)) : 0);
}

/** @type {(timeline: Timeline, clip: Placed, frame: number) => number} Returns the source frame at a timeline frame. */
export function sourceFrame({ rate }, clip, frame) {
  const num = clip.rate.num * rate.den,
    den = clip.rate.den * rate.num;
  return clip.in + Math.floor(((frame - clip.start) * num + Math.floor((phaseOf(clip, rate) * den) / phaseUnits)) / den);
}

/** @type {(timeline: Timeline, clip: Placed, frame: number) => number} Returns the out point that ends a clip with a timeline frame. */
export const outPointAt = (timeline, clip, frame) =>
  isTooFast(clip, timeline.rate)
    ? clip.in + rescale(frame - clip.start + 1, timeline.rate, clip.rate)
    : sourceFrame(timeline, clip, frame) + 1;

/** @type {(clip: Clip, from: number, to: number) => Clip} Sets the in and out points, within the file and at least one frame apart. */
export function trimmed(clip, from, to) {
  if (clip.still) return { ...clip, in: 0, out: Math.max(1, to - from) };
  const out = Math.min(clip.frames ?? clip.out, Math.max(to, to === clip.out ? 1 : from + 1));
  return { ...clip, in: Math.max(0, Math.min(from, out - 1)), out };
}

/** @type {(old: Clip, whole: Clip) => Clip} Replaces a clip with another take, keeping its trim in time where that take is long enough. */
export function swapped(old, whole) {
  const next = { ...whole, key: old.key, muted: old.muted },
    from = Math.max(whole.in, rescale(old.in, old.rate, whole.rate)),
    to = rescale(old.out, old.rate, whole.rate);
  if (whole.still) return trimmed(next, from, to);
  if (old.still || from >= whole.out) return next;
  return trimmed(next, from, old.out === old.frames ? whole.out : to);
}
