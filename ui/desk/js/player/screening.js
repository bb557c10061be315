// Plays a playlist in the player's viewer, with a title card before each take.
import { button, el, icon, parts, store } from "../parts/dom.js";
import { shown, way } from "../parts/file.js";
import { isWebKit } from "./film.js";
import { Medium } from "./medium.js";
import { Preloader } from "./preloader.js";
import { Viewer } from "./viewer.js";
import { count } from "../parts/words.js";

/** How long things without a length of their own are shown, in milliseconds. */
const durations = { title: 3000, still: 6000, error: 4000 };
const proxyEstimate = 50e6; // bytes; the playlist only gives the size of the original
const startupTime = 500; // milliseconds after a cut during which decoding the next clip would slow the current one

/**
 * A take in the playlist.
 * @typedef {object} Clip
 * @property {string} id
 * @property {string} title
 * @property {string} author
 * @property {string} kind
 * @property {number} size
 * @property {boolean} [proxy]
 */

/** A screening, from its opening card to its closing card. */
export class Screening {
  /** @type {"opening" | "title" | "clip" | "error" | "closing" | "stopped"} */
  #phase = "opening";
  /** @type {Clip[]} */
  #clips = [];
  #index = 0;
  #heading = "";
  #message = "Loading…";
  /** @type {Map<string, Medium>} The current and the next clip, by ID. */
  #media = new Map();
  /** @type {HTMLVideoElement[]} Unused elements that may play audio. */
  #allowed = [];
  #preloader = new Preloader(() => this.#advance());
  #titleShown = false;
  #timer = 0;
  #startupTimer = 0;
  /** @type {{ms: number, then: () => void} | null} What happens when the card or still has been shown for long enough. */
  #pending = null;
  #options = { titles: store.get("screening.titles", true) !== false, pause: store.get("screening.pause", false) === true };

  /** @param {HTMLElement} host */
  constructor(host) {
    this.viewer = new Viewer(host, {
      continuous: true,
      toggle: () => this.#toggle(),
      onChange: () => this.#draw(),
      shortcuts: () => [["↑ ↓", "Previous or next take. Page Up and Page Down work too, as do ← and → unless a video is paused."]],
    });
    this.viewer.film.onEnd = () => this.#finished();
    this.card = el("div.title-card", { "aria-live": "polite" });
    this.caption = el("p.caption.cut");
    this.viewer.stage.append(this.card);
    this.viewer.transport.prepend(
      el(
        "div.playlist-controls",
        this.caption,
        button("Previous take", { square: true, icon: "up", look: "plain", "data-repeats": true, press: () => this.#skip(-1) }),
        button("Next take", { square: true, icon: "down", look: "plain", "data-repeats": true, press: () => this.#skip(1) }),
      ),
    );
    this.node = this.viewer.node;
    this.node.classList.add("immersive");
    host.addEventListener("keydown", (e) => this.#key(e));
    this.#draw();
  }

  /**
   * Applies the latest playlist. If the current take is no longer in it, the next one starts immediately.
   * @param {string} heading
   * @param {Clip[]} clips
   */
  update(heading, clips) {
    const positions = this.#clips.slice(this.#index).map(({ id }) => clips.findIndex((clip) => clip.id === id));
    this.#heading = heading;
    this.#clips = clips;
    this.#message = "";
    if (this.#phase === "opening") this.#index = 0;
    else if (this.#phase === "closing") this.#index = clips.length;
    else if (positions[0] >= 0) this.#index = positions[0];
    else this.#go(positions.find((position) => position >= 0) ?? clips.length);
    this.#advance();
    this.#preloader.retry();
  }

  /** @param {string} message Shown on cards while the server cannot be reached. Loaded clips keep playing. */
  warn(message) {
    this.#message = message;
    this.#draw();
  }

  /** @param {string} message Shown in place of the screening, whose clips are discarded. */
  stop(message) {
    this.#clips = [];
    this.#go(0);
    this.#phase = "stopped";
    this.warn(message);
  }

  get #clip() {
    return this.#clips[this.#index];
  }

  /** @param {number} index The take to start, with its title card. */
  #go(index) {
    this.viewer.attach();
    for (const [id, medium] of this.#media) if (!medium.node.hidden) this.#discard(id);
    this.#index = Math.max(0, Math.min(index, this.#clips.length));
    this.#phase = this.#clip ? "title" : "closing";
    this.#titleShown = !this.#options.titles;
    this.#schedule(this.#clip && this.#options.titles ? { ms: durations.title, then: () => this.#endTitle() } : null);
    this.#advance();
  }

  #endTitle() {
    this.#titleShown = true;
    this.#advance();
  }

  /** Loads what comes next, and starts the current take once it is ready. */
  #advance() {
    const upcoming = this.#clips.slice(this.#index),
      earlier = this.#clips.slice(0, this.#index).reverse();
    this.#preloader.want(
      [...upcoming, ...earlier]
        .filter(way)
        .map((clip) => ({ url: shown(clip), bytes: clip.proxy ? Math.min(clip.size, proxyEstimate) : clip.size })),
    );
    this.#keepOnly(upcoming.slice(0, 2));
    if (this.#clip) this.#prepare(this.#clip);
    const medium = this.#media.get(this.#clip?.id);
    if (this.#phase === "title" || this.#phase === "clip") {
      const failed = medium ? medium.words : !way(this.#clip) || this.#preloader.get(shown(this.#clip))?.state === "failed";
      if (failed) this.#fail();
      else if (medium && this.#phase === "title" && this.#titleShown) this.#start(medium);
    }
    if (upcoming[1] && !this.#startupTimer) this.#prepare(upcoming[1]);
    this.#draw();
  }

  /** @param {Clip[]} clips Any other clip is discarded, as is a hidden one that now has a proxy. */
  #keepOnly(clips) {
    for (const [id, medium] of this.#media) {
      const clip = clips.find((one) => one.id === id);
      if (!clip || (medium.node.hidden && medium.proxied !== Boolean(clip.proxy))) this.#discard(id);
    }
  }

  /** @param {Clip} clip Decoded ahead, hidden, so that the cut to it is immediate. */
  #prepare(clip) {
    const { state, blob } = this.#preloader.get(shown(clip)) ?? {};
    if (this.#media.has(clip.id) || (state !== "loaded" && state !== "stream")) return;
    const medium = new Medium({ ...clip, blobURL: blob && URL.createObjectURL(blob) }, () => this.#advance(), this.#allowed.pop());
    medium.node.hidden = true;
    this.#media.set(clip.id, medium);
    this.card.before(medium.node);
  }

  /** @param {string} id */
  #discard(id) {
    const medium = this.#media.get(id);
    this.#media.delete(id);
    medium.drop();
    medium.node.remove();
    if (medium.take.blobURL) URL.revokeObjectURL(medium.take.blobURL);
  }

  /** @param {Medium} medium */
  #start(medium) {
    const { film } = this.viewer;
    this.#phase = "clip";
    medium.node.hidden = false;
    if (medium.video) {
      this.viewer.attach(medium);
      film.frame = 0;
      film.play();
      clearTimeout(this.#startupTimer);
      this.#startupTimer = setTimeout(() => {
        this.#startupTimer = 0;
        this.#advance();
      }, startupTime);
    } else if (!this.#options.pause) this.#schedule({ ms: durations.still, then: () => this.#endImage(medium) });
  }

  /** @param {Medium} medium An image, which stays until its end if it is a longer animation. */
  #endImage(medium) {
    const rest = (medium.seen["duration"] ?? 0) * 1000 - durations.still;
    if (rest > 0) this.#schedule({ ms: rest, then: () => this.#finished() });
    else this.#finished();
  }

  #fail() {
    this.#phase = "error";
    this.viewer.attach();
    this.#schedule({ ms: durations.error, then: () => this.#go(this.#index + 1) });
  }

  #finished() {
    if (!this.#options.pause) this.#go(this.#index + 1);
  }

  /** @param {{ms: number, then: () => void} | null} pending Replaces what was scheduled. */
  #schedule(pending) {
    clearTimeout(this.#timer);
    this.#pending = pending;
    this.#timer = pending
      ? setTimeout(() => {
          this.#schedule(null);
          pending.then();
        }, pending.ms)
      : 0;
  }

  /** WebKit allows audio only in elements that were loaded or played during a click or key press. Call this during one. */
  #allowAudio() {
    if (!isWebKit) return;
    for (const { node, video } of this.#media.values()) {
      if (!node.hidden || !video) continue;
      video.play().catch(() => {});
      video.pause();
    }
    while (this.#allowed.length < this.#clips.length) {
      const video = document.createElement("video");
      video.load();
      this.#allowed.push(video);
    }
  }

  #toggle() {
    this.#allowAudio();
    this.#preloader.retryFailed();
    if (this.#phase === "opening" || this.#phase === "closing") this.#begin();
    else if (this.#options.pause && this.viewer.film.lead?.ended) this.#go(this.#index + 1);
    else if (this.viewer.film.lead) this.viewer.film.toggle();
    else if (this.#timer) {
      clearTimeout(this.#timer);
      this.#timer = 0;
    } else if (this.#pending) this.#schedule(this.#pending);
    else if (this.#phase === "clip") this.#go(this.#index + 1);
    this.#draw();
  }

  /** Browsers allow audio and full screen only after a click or key press, so the screening never starts by itself. */
  #begin() {
    if (!this.#clips.length) return;
    if (!document.fullscreenElement) this.viewer.toggleFullScreen();
    this.#go(0);
    this.viewer.focus();
  }

  /** @param {number} by */
  #skip(by) {
    if (this.#phase === "stopped") return;
    this.#allowAudio();
    this.#preloader.retryFailed();
    if (this.#phase === "opening") this.#begin();
    else this.#go(this.#index + by);
    this.viewer.focus();
  }

  /** @param {KeyboardEvent} e */
  #key(e) {
    const { film } = this.viewer,
      by = { ArrowUp: -1, PageUp: -1, ArrowLeft: -1, ArrowDown: 1, PageDown: 1, ArrowRight: 1 }[e.key],
      isPaused = this.#phase === "clip" && film.lead && !film.playing,
      stepsFrame = isPaused && (e.key === "ArrowLeft" || (e.key === "ArrowRight" && film.frame < film.frames - 1));
    if (!by || stepsFrame || e.altKey || e.metaKey || e.target === this.viewer.volume) {
      this.viewer.key(e);
      return;
    }
    e.preventDefault();
    this.#skip(by);
  }

  #draw() {
    const { film } = this.viewer,
      phase = this.#phase,
      clip = this.#clip;
    const playing = ["title", "clip", "error"].includes(phase),
      position = `${this.#index + 1} of ${this.#clips.length}`;
    const title = playing && [position, clip.title, clip.author];
    this.node.dataset.phase = phase;
    this.viewer.transport.hidden = !playing;
    if (!film.lead) this.viewer.showPlaying(this.#timer !== 0);
    const caption = title ? title.join(" · ") : "";
    if (this.caption.textContent !== caption) this.caption.textContent = caption;
    this.card.hidden = phase === "clip" && clip.kind !== "sound" && !film.blocked;
    if (this.card.hidden) return;
    const canStart = !playing && this.#clips.length > 0;
    parts(this.card, [
      [
        "heading",
        title || [phase === "closing" ? "The end" : "", this.#heading || "Screening", canStart ? count(this.#clips.length, "take") : ""],
        ([above, heading, below]) => el("hgroup", el("p", above), el("h1", heading), el("p.credit", below)),
      ],
      ["audio", phase === "clip" && clip.kind === "sound", () => icon("sound")],
      [
        "play",
        (canStart || film.blocked) && (phase === "closing" ? "Play again" : "Play"),
        (words) => button(words, { icon: "play", look: "main", press: () => this.#toggle() }),
      ],
      [
        "options",
        canStart,
        () => el("div.options", this.#option("titles", "Title card before each take"), this.#option("pause", "Pause after each take")),
      ],
      ["status", this.#status() || null, (words) => el("p.status", words)],
    ]);
  }

  /** @returns {string} The small print of the card. */
  #status() {
    if (this.#phase === "error") return "This take can't be played here.";
    if (this.viewer.film.blocked) return "Your browser paused the screening. Select Play to continue with audio.";
    if (this.#phase === "title") return this.#titleShown ? this.#message || "Loading…" : this.#timer ? "" : "Paused";
    if (this.#phase === "clip") return "";
    if (this.#message) return this.#message;
    if (!this.#clips.length) return "The playlist is empty. Add takes on the dashboard's Screening page.";
    if (this.#phase === "closing") return "";
    const states = this.#clips.map((clip) => this.#preloader.get(shown(clip))?.state);
    return states.includes("loading") || states.includes("retry")
      ? `Loading ahead: ${states.filter((state) => state === "loaded").length} of ${states.length} ready`
      : "Ready";
  }

  /**
   * @param {"titles" | "pause"} name
   * @param {string} label
   * @returns {HTMLElement}
   */
  #option(name, label) {
    const onchange = (e) => store.set(`screening.${name}`, (this.#options[name] = e.target.checked));
    return el("label.inline", el("input", { type: "checkbox", name, checked: this.#options[name], onchange }), label);
  }
}
