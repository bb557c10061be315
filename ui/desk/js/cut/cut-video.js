// A whole cut with the interface of one video element, so that the ordinary player can play it.
import { faded } from "./cut-finish.js";
import { SoundtrackPlayer } from "./cut-soundtrack.js";
import { fps, indexAt, layOut, nearlyFits, sourceFrame, withJoinsMoved } from "./cut-timeline.js";
import { el } from "../parts/dom.js";
import { shown } from "../parts/file.js";
import { awaitsFirstFrame, isWebKit, repaintLater, startOf } from "../player/film.js";
import { forLink } from "../player/light-preview.js";
import { Medium } from "../player/medium.js";
import { absence, retryLater } from "../player/outage.js";
import { Preloader } from "../player/preloader.js";
import { isPending, proxyChanges, proxyStatus, withProxy } from "../player/upload-proxy.js";

/** @typedef {import("./cut-timeline.js").Placed} Placed */

/**
 * @typedef {object} Layer One clip on the stage.
 * @property {string} url Empty for a gap.
 * @property {HTMLElement} node
 * @property {Medium} [medium]
 * @property {HTMLVideoElement} [element]
 * @property {string} [blobURL]
 * @property {boolean} [buffered] The browser has downloaded as much of it as it wants.
 * @property {boolean} [reloading] Its file is unavailable, and another attempt is scheduled.
 * @property {number} [time] The position that it was last sent to, unless it has played since.
 * @property {{time: number, at: number}} [started] Where and when it was told to play, until its delay is measured.
 */

// Seconds before an out point. A browser draws video up to two 60 Hz refreshes ahead of its currentTime.
const cutEarly = 0.035;
const maxTimeAge = 0.04; // seconds for which Firefox can report the same currentTime while it plays
const maxStartDelay = 0.25; // seconds
const halfRefresh = 0.008; // seconds by which an animation frame is late on average
const proxyEstimate = 20e6; // bytes
const maxPendingPreviews = 6;

/** @type {(layer: Layer) => boolean} */
function isBuffered(layer) {
  const video = layer.medium?.video;
  if (!video) return !layer.medium?.checking;
  return (layer.buffered ||= layer.medium.isLoaded || (video.readyState > 0 && video.networkState === video.NETWORK_IDLE));
}

/**
 * The next clip waits under the current one, already at its in point, and a clip is only raised once
 * it has its frame. So a cut never shows black.
 */
export class CutVideo {
  paused = true;
  ended = false;
  playbackRate = 1;
  /** @type {(() => void) | null} */
  onended = null;
  /** @type {(() => void) | null} */
  onpause = null;
  #timeline = layOut([], new Map());
  #position = 0; // in timeline frames
  #stage;
  /** @type {Map<string, Layer>} */
  #layers = new Map();
  /** @type {Layer | undefined} */
  #front;
  /** Reused, because Safari only plays audio in elements that were touched during a click. */
  #spare = Array.from({ length: 3 }, () => document.createElement("video"));
  #preloader = new Preloader((url) => this.#downloaded(url), { total: 256e6, clip: 100e6, parallel: 1 });
  /** @type {Placed | undefined} The clip from which the preloader last started. */
  #preloading;
  #linkBusy = false; // The current or next clip is streaming.
  #audio = { volume: 1, muted: false };
  #soundtrack = new SoundtrackPlayer(() => this.#refused());
  #request = 0;
  /** @type {number | undefined} When the position last advanced, in milliseconds. */
  #clock;
  /** The playing video's time, and when it was first seen, in milliseconds. */
  #reported = { time: 0, at: 0 };
  #startDelay = 0; // seconds that the latest clip took to start playing
  /** @type {Layer | undefined} The next clip, if it was started early to leave no gap in a join's audio. */
  #early;

  /** @param {HTMLElement} stage Its data-frame is the timeline frame, while that is paused and on screen. */
  constructor(stage) {
    this.#stage = stage;
    stage.append(this.#soundtrack.element);
    proxyChanges.addEventListener("change", () => {
      this.#preloading = undefined;
      this.#soundtrack.load(this.#timeline.finish?.sound, fps(this.#timeline.rate));
      this.#schedule();
    });
  }

  /** @param {string} url Of a download that has ended. After a dropout, it is tried again. */
  async #downloaded(url) {
    this.#schedule();
    if (this.#preloader.get(url)?.state === "retry" && (await absence(url)) === "offline")
      retryLater(() => this.#preloader.retry(), "offline");
  }

  /** @type {(source: any) => any} Chooses between a source and its preview. Playback keeps the version that it has. */
  #versionOf(source) {
    const original = withProxy(source),
      preview = forLink(original, { light: true }),
      layerOf = (/** @type {any} */ take) => [...this.#layers.values()].find(({ url }) => url === shown(take)),
      stateOf = (/** @type {any} */ take) => this.#preloader.get(shown(take))?.state;
    if (!preview.light) return forLink(original);
    return forLink(original, {
      light: !this.paused && (Boolean(layerOf(preview)) || /load/.test(stateOf(preview) ?? "")),
      original: stateOf(original) === "loaded" || layerOf(original)?.medium.isLoaded,
    });
  }

  /** @type {(clip: Placed) => string} It is empty for a gap, and while an upload's proxy is pending. */
  #urlOf(clip) {
    const version = clip.source && this.#versionOf(clip.source);
    return version && version.pending !== "checking" && !isPending(proxyStatus(clip.source)) ? shown(version) : "";
  }

  /** @type {(clip: Placed) => string} */
  #keyOf(clip) {
    return `${clip.key} ${clip.source ? clip.id : ""} ${this.#urlOf(clip)}`;
  }

  /** @param {import("./cut-timeline.js").Timeline} timeline */
  load(timeline) {
    this.#timeline = withJoinsMoved(timeline);
    this.#cancelEarlyStart();
    this.#soundtrack.load(timeline.finish?.sound, fps(timeline.rate));
    this.#preloader.retry();
    this.#schedule();
  }

  get duration() {
    return this.#timeline.frames / fps(this.#timeline.rate);
  }

  get currentTime() {
    return (Math.floor(this.#position) + 0.5) / fps(this.#timeline.rate);
  }

  set currentTime(seconds) {
    this.#position = Math.floor(seconds * fps(this.#timeline.rate));
    this.ended = false;
    this.#soundtrack.pause();
    this.#stop();
  }

  /** @param {number} volume */
  set volume(volume) {
    this.#audio.volume = volume;
  }

  /** @param {boolean} muted */
  set muted(muted) {
    this.#audio.muted = muted;
  }

  async play() {
    if (isWebKit && this.paused) {
      for (const element of this.#spare) element.load();
      for (const layer of this.#layers.values()) {
        if (layer !== this.#front && navigator.platform.startsWith("Linux")) {
          layer.element?.load(); // WebKitGTK can skip a waiting clip that was played and paused at once.
          layer.time = undefined;
        } else layer.element?.play().catch(() => {});
      }
      this.#stop();
    }
    if (this.paused) this.#soundtrack.prepare();
    this.paused = !this.#timeline.frames;
    this.#preloader.retryFailed();
    this.#schedule();
  }

  pause() {
    this.paused = true;
    this.#soundtrack.pause();
    this.#stop();
  }

  /** The browser needs another click before it plays audio. */
  #refused() {
    this.pause();
    this.onpause?.();
  }

  #cancelEarlyStart() {
    if (!this.#early) return;
    this.#early.element.pause();
    this.#early.time = undefined;
    this.#early = undefined;
  }

  #stop() {
    this.#cancelEarlyStart();
    for (const { element } of this.#layers.values()) element?.pause();
    this.#clock = undefined;
    this.#schedule();
  }

  #schedule() {
    delete this.#stage.dataset.frame;
    if (this.#request) return;
    this.#request = requestAnimationFrame((now) => {
      this.#request = 0;
      this.#update(now);
    });
  }

  /** @param {number} now In milliseconds. */
  #update(now) {
    const timeline = this.#timeline,
      frame = Math.min(Math.floor(this.#position), timeline.frames - 1);
    const index = indexAt(timeline, frame),
      clip = timeline.clips[index],
      next = timeline.clips[index + 1];
    if (!clip) this.#front = undefined;
    this.#keepOnly([clip, next]);
    if (!clip) return;
    const layer = this.#layerOf(clip),
      running = !this.paused && this.#clock !== undefined && layer === this.#front;
    layer.node.toggleAttribute("data-fill", Boolean(clip.fill) && nearlyFits(clip, timeline));
    if (layer !== this.#front) this.#front?.element?.pause(); // It may be another version of this clip.
    const nextReady = this.#loadAhead(index, layer);
    const ready = running || seek(layer, clip, sourceFrame(timeline, clip, frame)),
      stalled = !ready || (running && "waiting" in layer.node.dataset);
    this.#stage.toggleAttribute("data-loading", stalled);
    if (ready && layer !== this.#front) {
      this.#front?.node.removeAttribute("data-front");
      layer.node.setAttribute("data-front", "");
      this.#front = layer;
    }
    if (ready) this.#stage.style.setProperty("--fade", String(timeline.finish ? faded(timeline.finish, frame, timeline.frames - 1) : 1));
    this.#soundtrack.follow(this.#position, !stalled && !this.paused, { ...this.#audio, playbackRate: this.playbackRate });
    if (!ready || !this.paused || !nextReady) this.#schedule();
    if (ready && this.paused) {
      this.#stage.dataset.frame = String(frame);
      if (layer.medium?.video) repaintLater(layer.medium.video);
    } else if (ready && !this.#advance(layer, clip, next, now)) this.#cutTo(next, now);
  }

  /** @type {(layer: Layer, clip: Placed, next: Placed | undefined, now: number) => boolean} Plays a clip, and reports whether any of it is left. */
  #advance(layer, clip, next, now) {
    const video = layer.medium?.video,
      rate = fps(this.#timeline.rate),
      end = clip.start + clip.length;
    const elapsed = ((now - (this.#clock ?? now)) / 1000) * this.playbackRate;
    this.#clock = now;
    if (!video) return (this.#position += elapsed * rate) < end;
    const time = video.currentTime - startOf(video);
    if (video.paused || time !== this.#reported.time) this.#reported = { time, at: now };
    const age = Math.min(maxTimeAge, (now - this.#reported.at) / 1000);
    const left = (clip.out / fps(clip.rate) - time) / this.playbackRate - age;
    if (video.ended || left < (this.#early ? 0 : cutEarly)) return false; // At a join, both clips have the next frame.
    layer.time = undefined;
    this.#keepPlaying(layer, clip);
    if (next?.joined && left < this.#startDelay + halfRefresh && layer.medium.isLoaded) this.#startEarly(next);
    const position = clip.start + (time - clip.in / fps(clip.rate)) * rate;
    this.#position = Math.min(end - 1, Math.max(this.#position, position));
    return true;
  }

  /** @type {(layer: Layer, clip: Placed) => void} Also measures the start delay, which depends on the audio device. */
  #keepPlaying(layer, clip) {
    const { video } = layer.medium,
      { time, at } = layer.started ?? {},
      played = (video.currentTime - time) / this.playbackRate;
    Object.assign(video, { volume: this.#audio.volume, muted: this.#audio.muted || Boolean(clip.muted) });
    if (video.playbackRate !== this.playbackRate) video.playbackRate = this.playbackRate;
    if (video.paused) {
      layer.started = { time: video.currentTime, at: performance.now() };
      video.play().catch((error) => error.name === "NotAllowedError" && this.#refused());
    } else if (played > maxStartDelay) {
      this.#startDelay = Math.min(maxStartDelay, (performance.now() - at) / 1000 - played);
      layer.started = undefined;
    }
  }

  /** @param {Placed} next Safari may pause one video when another starts, so it waits for the cut. */
  #startEarly(next) {
    const layer = this.#layers.get(this.#keyOf(next));
    if (isWebKit || !layer?.medium?.video || !seek(layer, next, next.in)) return;
    this.#early = layer;
    this.#keepPlaying(layer, next);
  }

  /** @type {(next: Placed | undefined, now: number) => void} */
  #cutTo(next, now) {
    if (!this.#early) this.#stop();
    this.#early = this.#clock = undefined;
    this.#position = next?.start ?? this.#timeline.frames - 1;
    if (next) {
      this.#update(now);
      return;
    }
    this.paused = this.ended = true;
    this.onended?.();
  }

  /** @type {(index: number, layer: Layer) => boolean} Gives the link to one clip at a time. It is false until the next one needs no more attention. */
  #loadAhead(index, layer) {
    const [clip, next] = this.#timeline.clips.slice(index, index + 2),
      state = next?.source ? this.#preloader.get(this.#urlOf(next))?.state : "loaded",
      isDue = next && (state === "loaded" || (isBuffered(layer) && state !== "loading" && !this.#versionOf(next.source).pending)),
      nextLayer = isDue && this.#layerOf(next),
      busy = !isBuffered(layer) || Boolean(nextLayer && !isBuffered(nextLayer)),
      hasChanged = this.#preloading !== clip || this.#linkBusy !== busy;
    this.#preloading = clip;
    this.#linkBusy = busy;
    if (hasChanged) this.#preload(index);
    return (!nextLayer || seek(nextLayer, next, next.in)) && !busy;
  }

  /** @param {number} index Downloads from this clip on, and then the earlier ones. A clip that is streaming is left to the browser. */
  #preload(index) {
    const { clips } = this.#timeline,
      streaming = [...this.#layers.values()].filter((layer) => !layer.blobURL).map((layer) => layer.url);
    const sources = new Set([...clips.slice(index), ...clips.slice(0, index).reverse()].flatMap((clip) => clip.source ?? []));
    const downloads = [];
    let pending = 0;
    for (const source of sources) {
      const version = this.#versionOf(source),
        url = shown(version);
      if (version.pending && ++pending >= maxPendingPreviews) break;
      if (version.pending || isPending(proxyStatus(source)) || streaming.includes(url)) continue;
      if (this.#linkBusy && this.#preloader.get(url)?.state !== "loaded") continue;
      downloads.push({ url, bytes: version.proxy || version.light ? Math.min(source.size, proxyEstimate) : source.size });
    }
    this.#preloader.want(downloads);
  }

  /** @type {(clip: Placed) => Layer} */
  #layerOf(clip) {
    const key = this.#keyOf(clip),
      url = this.#urlOf(clip);
    let layer = this.#layers.get(key);
    if (layer) return layer;
    if (clip.source) {
      const { blob } = this.#preloader.get(url) ?? {},
        blobURL = blob && URL.createObjectURL(blob);
      const element = clip.still ? undefined : this.#spare.pop(),
        medium = new Medium({ ...this.#versionOf(clip.source), blobURL }, () => this.#learned(key), element, true);
      medium.node.dataset.layer = "";
      layer = { url, node: medium.node, medium, element: medium.video, blobURL };
    } else layer = { url: "", node: el("div.medium", el("p.original", el("b", "Gap. "), `${clip.name} was deleted, replaced or lost.`)) };
    this.#layers.set(key, layer);
    this.#stage.append(layer.node);
    return layer;
  }

  /** @param {(Placed | undefined)[]} clips Every other layer is removed, except the one on screen. */
  #keepOnly(clips) {
    for (const [key, layer] of this.#layers) {
      if (layer !== this.#front && !clips.some((clip) => clip && this.#keyOf(clip) === key)) this.#remove(key, layer);
    }
  }

  /** @type {(key: string, layer: Layer) => void} */
  #remove(key, layer) {
    if (layer === this.#early) this.#early = undefined;
    this.#layers.delete(key);
    layer.medium?.drop();
    layer.node.remove();
    if (layer.element) this.#spare.push(layer.element);
    if (layer.blobURL) URL.revokeObjectURL(layer.blobURL);
  }

  /** @param {string} key Of a layer whose file may have turned out to start late, to be reloading, or to be unavailable. */
  #learned(key) {
    const layer = this.#layers.get(key);
    if (layer?.medium?.video && (startOf(layer.medium.video) || !layer.medium.video.readyState)) this.#schedule();
    if (!layer?.medium?.unavailable || layer.reloading) return;
    layer.reloading = true;
    retryLater(() => {
      if (this.#layers.get(key) !== layer) return;
      this.#remove(key, layer);
      this.#schedule();
    });
  }
}

/** @type {(layer: Layer, clip: Placed, frame: number) => boolean} Sends a layer to a source frame, and reports whether it is there. */
export function seek(layer, clip, frame) {
  const video = layer.medium?.video;
  if (layer.medium?.checking) return false;
  if (!video) return layer.node.querySelector("img")?.complete ?? true;
  if (video.readyState < video.HAVE_METADATA || awaitsFirstFrame(video) || video.seeking) return false;
  const time = startOf(video) + (frame + 0.5) / fps(clip.rate);
  if (isWebKit && video.ended && video.duration - time < 1 / fps(clip.rate)) return true; // It is there, and a seek can turn it black.
  if (layer.time === time) return video.readyState >= video.HAVE_CURRENT_DATA;
  layer.time = time;
  if (isWebKit && video.ended) video.addEventListener("seeking", () => restartDecoding(video), { once: true });
  video.currentTime = Math.min(time, video.duration - 0.001);
  return false;
}

/** @param {HTMLVideoElement} video Once it has ended, WebKitGTK finishes no seek until it is played again. */
function restartDecoding(video) {
  video.play().catch(() => {});
  video.pause();
}
