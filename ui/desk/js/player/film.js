// What plays, on one clock: a film or a sound, and a second one that follows it.
import { drawPausedFrames } from "./paused-frame.js";

const LOOSE = 24; // steps a second for what does not say its frames
const maxSpeed = 8;
const seekTimeout = 500; // milliseconds to wait for a seeked event, which WebKit can delay or lose
const maxDrift = 0.09; // seconds, about two frames, by which one video may be ahead before it waits for the other
const maxWait = 3000; // milliseconds for which the lead waits for the second video

export const isWebKit = Boolean(globalThis.navigator?.vendor?.startsWith("Apple"));
if (isWebKit && navigator.platform?.startsWith("Linux")) drawPausedFrames();

/** Film shows frame after frame of the first video and keeps the second with it. told hears of each change. */
export class Film {
  /** @type {any} The video element that sets the clock, if there is one. */
  lead;
  /** Whether the frame rate is the file's own. */
  exact = false;
  loop = true;
  /** Whether the browser refused to play until the user clicks or presses a key. */
  blocked = false;
  /** Whether small speed changes keep the second video in step. WebKit stalls a video at every change. */
  trimsSpeed = !isWebKit;
  /** Called when playback reaches the end and does not loop. */
  onEnd = () => {};
  #reverse = 0; // the speed while playing backwards
  #run = 0; // changes whenever playback starts or stops, which ends the previous animation loop
  #cue = null; // a position in milliseconds that is waiting for the length and frame rate
  #rateKnown = false;
  #count = 0; // the frames in the file, if known
  #stopped = false; // paused on request, so reaching the end is the result of a seek
  #failed = false; // paused by an error
  #waitingSince = null; // set during playback, while the lead is waiting for the second video

  constructor(told) {
    this.told = told;
    this.frame = 0;
    this.fps = LOOSE;
  }

  /** take sets what plays; timing is a promise of the file's fps and frames. */
  take(lead, second, timing) {
    this.pause();
    if (this.lead) this.lead.onended = this.lead.onplay = this.lead.onpause = this.lead.onemptied = this.lead.ondurationchange = null;
    if (lead !== this.lead) {
      Object.assign(this, { fps: LOOSE, exact: false });
      this.#rateKnown = false;
      this.#count = 0;
    }
    Object.assign(this, { lead, second, blocked: false });
    for (const video of [lead, second]) if (video) video.onseeked = video.onloadedmetadata = video.onloadeddata = () => this.settle(video);
    if (!lead) return;
    lead.onended = () => this.#ended();
    lead.onplay = () => { this.#stopped &&= lead.paused; }; // a media key can start it too
    lead.onpause = () => { // a media key can pause it too
      this.#failed = Boolean(lead.error);
      this.told(this);
    };
    lead.onemptied = () => this.#failed && !this.#stopped && this.play(); // It is reloading after an error, which paused it.
    lead.ondurationchange = () => {
      this.#goToCue();
      this.told(this);
    };
    timing.then(({ fps: rate, frames }) => {
      if (this.lead !== lead) return;
      this.exact = Boolean(rate);
      this.fps = rate || LOOSE;
      this.#count = frames ?? 0;
      this.#rateKnown = true;
      if (this.#cue !== null) this.#goToCue();
      else if (!this.playing) this.go(this.frame);
    });
  }

  #ended() {
    if (!this.lead.ended || this.#stopped) return;
    this.frame = this.frames - 1;
    if (this.loop) {
      this.play(this.lead.playbackRate);
      return;
    }
    this.pause();
    this.told(this);
    this.onEnd();
  }

  /** 1 is normal speed, 0 is paused, and a negative speed is backwards. */
  get speed() {
    return this.playing ? this.lead.playbackRate : -this.#reverse || 0;
  }

  /** The first whole millisecond of the current frame. */
  get position() {
    return Math.ceil(this.frame * 1000 / this.fps);
  }

  /** @type {(ms: number) => number} Returns the frame that is shown at a position. */
  frameAt(ms) {
    return Math.min(this.frames - 1, Math.floor(ms * this.fps / 1000 + 1e-6));
  }

  /** @type {(ms: number) => void} Pauses at a position, as soon as enough of the file has loaded. */
  cue(ms) {
    this.pause();
    this.#cue = ms;
    this.#goToCue();
  }

  #goToCue() {
    if (this.#cue === null || !this.lead?.duration) return;
    this.go(this.frameAt(this.#cue));
    if (this.#rateKnown) this.#cue = null;
  }

  get frames() {
    if (!this.lead?.duration) return (this.lead?.readyState === 0 && this.#count) || 1; // It may be reloading.
    return this.#count || Math.max(1, Math.round(this.lead.duration * this.fps));
  }

  get playing() {
    return Boolean(this.lead && (!this.lead.paused || this.#waitingSince !== null) && !this.lead.ended);
  }

  /** go shows frame n. The half keeps off the edge between two frames, where browsers show either. */
  go(n) {
    this.frame = Math.max(0, Math.min(this.frames - 1, Math.round(n)));
    for (const video of [this.lead, this.second]) if (video) seek(video, startOf(video) + (this.frame + 0.5) / this.fps);
    this.told(this);
  }

  /** settle goes on to what was asked for while a video looked for a frame. */
  settle(video) {
    if (video.wanted !== undefined && !this.playing) seek(video, video.wanted);
  }

  step(by) {
    const frame = this.frame;
    this.pause();
    this.go(frame + by);
  }

  toggle() {
    if (this.speed) this.step(0);
    else this.play();
  }

  /** @type {(direction: 1 | -1) => void} Plays in a direction, or doubles the speed if already playing in it. */
  shuttle(direction) {
    const speed = Math.min(maxSpeed, Math.max(1, this.speed * direction * 2));
    if (direction > 0) this.play(speed);
    else this.#playBackwards(speed);
  }

  play(speed = 1) {
    const { lead, second } = this;
    if (!lead) return;
    const run = this.#restart();
    if (!this.playing && this.frame >= this.frames - 1) this.go(0);
    for (const video of [lead, second]) if (video) applyWanted(video); // a slow seek must not lose the position
    this.blocked = this.#stopped = false;
    lead.playbackRate = speed;
    lead.play().catch((error) => { // the browser wants a press first, or something else is shown by now
      if (run === this.#run) this.blocked = error.name === "NotAllowedError";
      this.told(this);
    });
    const look = (time) => {
      if (run !== this.#run || !this.playing) return;
      const frame = Math.min(this.frames - 1, Math.floor(Math.max(0, lead.currentTime - startOf(lead)) * this.fps));
      if (second && this.trimsSpeed) follow(lead, second);
      else if (second) this.#alignByPausing(time);
      if (frame !== this.frame) {
        this.frame = frame;
        this.told(this);
      }
      requestAnimationFrame(look);
    };
    look(performance.now());
    this.told(this);
  }

  /**
   * Pauses whichever video is ahead or ready first. A seek during playback would be late again by the time it ended.
   * @param {number} time In milliseconds.
   */
  #alignByPausing(time) {
    const { lead, second } = this, speed = lead.playbackRate, late = (lead.currentTime - second.currentTime) / speed;
    const over = lead.currentTime >= second.duration, waiting = this.#waitingSince !== null;
    if (second.playbackRate !== speed) second.playbackRate = speed;
    if (!over && !second.seeking && Math.abs(late) > FAR) second.currentTime = lead.currentTime;
    const tolerance = (paused) => (paused ? maxDrift / 4 : maxDrift);
    if (!over && (lead.seeking || -late > tolerance(second.paused))) second.pause();
    else if (!over && second.paused && !second.ended) second.play().catch(() => {});
    const behind = !over && (second.seeking || !second.paused && late > tolerance(waiting));
    this.#waitingSince = behind ? this.#waitingSince ?? time : null;
    if (behind && time - this.#waitingSince < maxWait) lead.pause();
    else if (lead.paused) lead.play().catch(() => {});
  }

  /** Browsers have no negative playback rate, so this seeks by the clock and skips frames that decode too slowly. */
  #playBackwards(speed) {
    if (!this.lead) return;
    this.pause();
    this.#reverse = speed;
    const run = this.#run;
    let at = this.frame, last;
    const look = (now) => {
      if (run !== this.#run) return;
      at -= (now - (last ?? now)) / 1000 * this.fps * speed;
      last = now;
      if (at < 0 && !this.loop) {
        this.pause();
        this.go(0);
        return;
      }
      if (at < 0) at = at % this.frames + this.frames;
      if (Math.floor(at) !== this.frame) this.go(Math.floor(at));
      requestAnimationFrame(look);
    };
    requestAnimationFrame(look);
    this.told(this);
  }

  #restart() {
    this.#reverse = 0;
    this.#cue = this.#waitingSince = null;
    return ++this.#run;
  }

  pause() {
    this.#restart();
    this.#stopped = true;
    this.lead?.pause();
    this.second?.pause();
  }
}

/**
 * Reports whether a seek must wait. Chromium can keep showing a file's first frame if it is sought before that frame
 * has loaded. iOS loads no frame until then.
 * @param {HTMLVideoElement} video
 */
export const awaitsFirstFrame = (video) => !isWebKit && video.readyState === 1 && !video.seeking;

/** @type {(video: any) => number} The time from which frames are counted. A clip's picture can start after its sound. */
export const startOf = (video) => video.firstFrameTime ?? 0;

function seek(video, seconds) {
  video.wanted = seconds;
  clearTimeout(video.seekTimer);
  if (!video.duration || awaitsFirstFrame(video)) return;
  if (video.seeking) video.seekTimer = setTimeout(() => applyWanted(video), seekTimeout);
  else applyWanted(video);
}

/** Goes to the position that is waiting, if any, even during another seek. */
function applyWanted(video) {
  const { wanted, duration } = video;
  video.wanted = undefined;
  if (wanted === undefined || !duration) return;
  video.currentTime = Math.min(wanted, duration - 0.001); // a shorter film holds its last frame
  if (video.nodeName === "VIDEO") repaintLater(video);
}

const repaintDelays = [400, 2000]; // milliseconds

/**
 * Seeks to the same frame again if the video stays on it. On a busy computer, Chromium can fail to draw a paused frame
 * that closely follows another. That includes the last frame, at which the video reports that it has ended.
 * @param {HTMLVideoElement & {repaintTimers?: number[]}} video
 */
export function repaintLater(video) {
  const time = video.currentTime;
  const repaint = () => {
    const unmoved = video.paused && !video.seeking && Math.abs(video.currentTime - time) < 0.001;
    if (unmoved && !isWebKit) video.currentTime -= 0.00001;
  };
  video.repaintTimers?.forEach((timer) => clearTimeout(timer));
  video.repaintTimers = repaintDelays.map((delay) => window.setTimeout(repaint, delay));
}

const FAR = 0.5; // seconds: looking for a frame takes longer than catching up

/** follow keeps other beside video by its speed; a shorter film waits at its end. */
function follow(video, other) {
  const late = video.currentTime - other.currentTime;
  if (other.seeking || video.currentTime >= other.duration) return;
  if (other.paused && !other.ended) other.play().catch(() => {}); // play() would rewind one that has ended
  const far = Math.abs(late) > FAR;
  if (far) other.currentTime = video.currentTime;
  other.playbackRate = video.playbackRate * (far ? 1 : Math.min(2, Math.max(0.5, 1 + late * 6)));
}
