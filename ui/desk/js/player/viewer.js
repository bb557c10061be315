// The player's image and playback controls: scrubber, timecode, volume, loop, full screen and their keys.
import { button, el, icon, store } from "../parts/dom.js";
import { Film } from "./film.js";
import { qualityControl } from "./light-preview.js";
import { timecode } from "../parts/words.js";

const idleAfter = 2500; // milliseconds without input, after which full screen hides the controls

const playbackKeys = [
  ["Space", "Play or pause"],
  ["J L", "Play backwards or forwards. Press again to speed up."],
  ["K", "Pause. Hold it and press J or L to step."],
  ["← →", "Step one frame, or one second with Shift"],
  ["Home End", "First or last frame"],
  ["R", "Loop"],
  ["M", "Mute"],
];

/**
 * Reports whether a key press is text entry rather than a shortcut.
 * @param {KeyboardEvent} event
 * @returns {boolean}
 */
export const isTyping = ({ target }) =>
  target instanceof Element && target.matches("textarea, select, input:not([type=range], [type=checkbox])");

/**
 * Changes the icon and name of a square button.
 * @param {HTMLElement} control
 * @param {string} name
 * @param {string} shape
 */
function relabel(control, name, shape) {
  if (control.title === name) return;
  control.title = name;
  control.setAttribute("aria-label", name);
  control.replaceChildren(icon(shape));
}

/** A stage with playback controls below it. The owner puts media on the stage and passes on key presses. */
export class Viewer {
  #options;
  #holdingK = false;
  #idleTimer = 0;
  #volume = 1;
  #muted = false;

  /**
   * @param {HTMLElement} host The element that receives the keys.
   * @param {object} options
   * @param {() => void} options.onChange Called when the position or speed changes.
   * @param {() => string[][]} options.shortcuts The owner's keys and what they do, for the list of shortcuts.
   * @param {boolean} [options.continuous] For a playlist: it starts with sound on and Loop off, neither is remembered, and stills have a Play button.
   * @param {() => void} [options.toggle] Replaces the action of Play and Pause.
   */
  constructor(host, options) {
    this.#options = options;
    if (!options.continuous) {
      this.#volume = Math.min(1, Math.max(0, Number(store.get("volume", 1)) || 0));
      this.#muted = store.get("muted", false) === true;
    }
    this.film = new Film(() => this.draw());
    this.film.loop = !options.continuous && store.get("loop", true) !== false;
    const control = (name, shape, kind, press) =>
      button(name, { square: true, icon: shape, look: "plain", class: `button ${kind}`, "data-repeats": kind.includes("step"), press });
    this.playButton = control("Play", "play", options.continuous ? "play" : "play timed", () => this.#toggle());
    this.seek = el("input", { type: "range", min: 0, value: 0, "aria-label": "Frame", oninput: () => this.#goTo(Number(this.seek.value)) });
    this.marks = el("div.marks", { "aria-hidden": "true" }); // the list of comments has the same links
    this.time = el("span.time.timed");
    this.speed = el("span.speed", { role: "status" });
    this.loopButton = control("Loop", "loop", "loop timed", () => this.#toggleLoop());
    this.muteButton = control("Mute", "volume", "mute timed", () => this.#toggleMute());
    this.volume = el("input.volume.timed", {
      type: "range",
      min: 0,
      max: 1,
      step: 0.05,
      "aria-label": "Volume",
      oninput: () => this.#setVolume(Number(this.volume.value)),
    });
    this.keysButton = control("Keyboard shortcuts", "keyboard", "keys", () => this.#toggleShortcuts());
    this.keysButton.setAttribute("aria-expanded", "false");
    this.fullButton = control("Full screen", "full", "full", () => this.toggleFullScreen());
    this.shortcuts = el("dl.shortcuts", { hidden: true });
    this.stage = el("div.stage", { onclick: (e) => e.target.matches("video") && this.#toggle() });
    this.transport = el(
      "div.transport",
      { role: "group", "aria-label": "Playback controls" },
      el("div.scrubber.timed", this.seek, this.marks),
      this.playButton,
      control("Previous frame", "back", "step timed", () => this.film.step(-1)),
      control("Next frame", "next", "step timed", () => this.film.step(1)),
      this.time,
      this.speed,
      this.loopButton,
      this.muteButton,
      this.volume,
      this.keysButton,
      this.fullButton,
    );
    this.node = el(
      "div.viewer",
      { tabindex: -1, onfullscreenchange: () => this.#fullScreenChanged() },
      this.stage,
      qualityControl(),
      this.transport,
      this.shortcuts,
    );
    for (const type of ["pointermove", "pointerdown", "keydown"]) host.addEventListener(type, () => this.#wake());
    host.addEventListener("keyup", (e) => e.key.toLowerCase() === "k" && (this.#holdingK = false));
    host.addEventListener("focusout", () => (this.#holdingK = false));
    this.#drawSettings();
    this.attach();
  }

  /**
   * Puts the controls in charge of a video or audio file. Without one, only the controls for a still remain.
   * @param {import("./medium.js").Medium} [lead]
   * @param {import("./medium.js").Medium} [second] Follows the first, muted.
   */
  attach(lead, second) {
    const hadFocus = this.transport.contains(document.activeElement);
    if (second) second.video.muted = true;
    this.film.take(lead?.video, second?.video, lead?.head);
    this.transport.toggleAttribute("data-still", !lead);
    this.fullButton.hidden = !document.fullscreenEnabled && !lead?.video.webkitEnterFullscreen;
    this.#drawSettings();
    if (hadFocus && !lead) this.node.focus(); // a control that is hidden would take the keys with it
  }

  focus() {
    (this.film.lead ? this.playButton : this.node).focus();
  }

  /**
   * Returns a frame's timecode, or minutes and seconds if the frame rate is unknown.
   * @param {number} frame
   * @returns {string}
   */
  label(frame) {
    const { fps } = this.film,
      seconds = Math.floor(frame / fps);
    return this.film.exact
      ? timecode(frame, Math.max(1, Math.round(fps)))
      : `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, "0")}`;
  }

  /** Shows the position and the speed. */
  draw() {
    const { frame, frames, speed } = this.film;
    this.seek.max = frames - 1;
    this.seek.value = frame;
    this.seek.style.setProperty("--filled", frame / Math.max(1, frames - 1));
    this.time.textContent = this.film.exact
      ? `${this.label(frame)}  frame ${frame + 1} of ${frames}`
      : `${this.label(frame)} of ${this.label(frames)}`;
    this.seek.setAttribute("aria-valuetext", this.time.textContent);
    const shuttle = speed < 0 ? `Reverse ${-speed}×` : speed > 1 ? `${speed}×` : "";
    if (this.speed.textContent !== shuttle) this.speed.textContent = shuttle;
    if (this.film.lead) this.showPlaying(speed !== 0);
    this.#options.onChange();
  }

  /** @param {boolean} playing */
  showPlaying(playing) {
    relabel(this.playButton, playing ? "Pause" : "Play", playing ? "pause" : "play");
  }

  /** @param {KeyboardEvent} e Acted on if it is a playback key. */
  key(e) {
    const { film } = this,
      stride = e.shiftKey ? Math.round(film.fps) : 1;
    const target = /** @type {Element} */ (e.target);
    const act = {
      " ": () => this.#toggle(),
      j: () => this.#shuttle(-1, e.repeat),
      l: () => this.#shuttle(1, e.repeat),
      k: () => {
        if (!e.repeat) film.step(0);
        this.#holdingK = true;
      },
      arrowleft: () => film.step(-stride),
      arrowright: () => film.step(stride),
      home: () => this.#goTo(0),
      end: () => this.#goTo(film.frames - 1),
      r: () => this.#toggleLoop(),
      m: () => this.#toggleMute(),
      f: () => this.toggleFullScreen(),
      "?": () => this.#toggleShortcuts(),
      escape: !this.shortcuts.hidden && (() => this.#toggleShortcuts()),
    }[e.key.toLowerCase()];
    const belongsToControl =
      e.key === " "
        ? target.closest("button, a, [type=checkbox]")
        : target === this.seek
          ? false
          : target.matches("[type=range]") && /^(Arrow|Home|End)/.test(e.key);
    if (!act || belongsToControl || isTyping(e) || e.ctrlKey || e.metaKey || e.altKey) return;
    e.preventDefault();
    act();
  }

  /** Enters or leaves full screen. An iPhone only offers it for a video, with its own controls. */
  toggleFullScreen() {
    if (document.fullscreenElement) document.exitFullscreen().catch(() => {});
    else if (document.fullscreenEnabled)
      this.node.requestFullscreen().catch(() => {}); // if refused, the player stays as it is
    else this.film.lead?.webkitEnterFullscreen?.();
  }

  #fullScreenChanged() {
    const full = document.fullscreenElement === this.node;
    relabel(this.fullButton, full ? "Exit full screen" : "Full screen", "full");
    // With the focus on the button, Space would toggle full screen again instead of playing.
    if (document.activeElement === this.fullButton || !this.node.contains(document.activeElement)) this.focus();
    this.#wake();
  }

  #toggle() {
    if (this.#options.toggle) this.#options.toggle();
    else this.film.toggle();
  }

  /** @param {number} frame */
  #goTo(frame) {
    this.film.pause();
    this.film.go(frame);
  }

  /**
   * @param {1 | -1} direction
   * @param {boolean} repeated Whether the key is being held down.
   */
  #shuttle(direction, repeated) {
    if (this.#holdingK) this.film.step(direction);
    else if (!repeated) this.film.shuttle(direction);
  }

  #toggleLoop() {
    this.film.loop = !this.film.loop;
    if (!this.#options.continuous) store.set("loop", this.film.loop);
    this.#drawSettings();
  }

  #toggleMute() {
    if (this.#volume === 0) this.#setVolume(0.5);
    else this.#setVolume(this.#volume, !this.#muted);
  }

  /**
   * @param {number} volume From 0 to 1.
   * @param {boolean} [muted]
   */
  #setVolume(volume, muted = false) {
    this.#volume = volume;
    this.#muted = muted;
    if (!this.#options.continuous) {
      store.set("volume", volume);
      store.set("muted", muted);
    }
    this.#drawSettings();
  }

  #drawSettings() {
    const audible = this.#muted ? 0 : this.#volume;
    if (this.film.lead) Object.assign(this.film.lead, { volume: this.#volume, muted: this.#muted });
    this.volume.value = audible;
    this.volume.style.setProperty("--filled", audible);
    this.volume.setAttribute("aria-valuetext", `${Math.round(audible * 100)}%`);
    relabel(this.muteButton, audible ? "Mute" : "Unmute", audible ? "volume" : "muted");
    this.loopButton.setAttribute("aria-pressed", String(this.film.loop));
  }

  #toggleShortcuts() {
    const own = this.#options.shortcuts(),
      fullScreen = own.some(([keys]) => keys === "F") ? [] : [["F", "Full screen"]];
    this.shortcuts.replaceChildren(
      ...[...(this.film.lead ? playbackKeys : []), ...fullScreen, ...own].flatMap(([keys, action]) => [
        el(
          "dt",
          keys.split(" ").map((key) => el("kbd", key)),
        ),
        el("dd", action),
      ]),
    );
    this.shortcuts.hidden = !this.shortcuts.hidden;
    this.keysButton.setAttribute("aria-expanded", String(!this.shortcuts.hidden));
  }

  #wake() {
    this.node.removeAttribute("data-idle");
    clearTimeout(this.#idleTimer);
    this.#idleTimer = setTimeout(() => this.node.setAttribute("data-idle", ""), idleAfter);
  }
}
