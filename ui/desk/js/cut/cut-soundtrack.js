// Plays a cut's soundtrack in step with its picture.
import { faded } from "./cut-finish.js";
import { connection, onConnection } from "../parts/connection.js";
import { address } from "../parts/file.js";
import { isPending, proxyStatus, withProxy } from "../player/upload-proxy.js";

const maxDrift = 0.12; // seconds; correcting less would be audible at every cut

/** @type {(source: import("./cut-timeline.js").Source) => string} */
const urlOf = (source) => address(source, { v: source.v, ...(withProxy(source).proxy && { proxy: 1 }) });

export class SoundtrackPlayer {
  element = Object.assign(document.createElement("audio"), { preload: "metadata" });
  /** @type {import("./cut-finish.js").PlacedSound | undefined} */
  #sound;
  #fps = 1;
  #onRefused;
  /** Its volume reads 1 on iOS, which ignores the property. */
  #probe = Object.assign(new Audio(), { volume: 0.5 });
  /** @type {GainNode | undefined} Sets the level where volume is ignored. */
  #amplifier;

  /** @param {() => void} onRefused Called if the browser needs another click before it plays audio. */
  constructor(onRefused) {
    this.#onRefused = onRefused;
    onConnection(() => !connection.offline && this.element.error && this.element.load());
  }

  /** @type {(sound: import("./cut-finish.js").PlacedSound | undefined, fps: number) => void} */
  load(sound, fps) {
    this.#sound = sound?.source && !isPending(proxyStatus(sound.source)) ? sound : undefined;
    this.#fps = fps;
    if (!this.#sound) this.pause();
    else if (this.element.getAttribute("src") !== urlOf(sound.source)) this.element.src = urlOf(sound.source);
  }

  /** Call during a click. Reloads a file that failed, and lets Safari play it later. */
  prepare() {
    if (!this.#sound) return;
    if (this.element.error) this.element.load();
    if (this.#probe.volume === 1) this.#amplify();
    this.element.play().catch(() => {});
    this.pause();
  }

  #amplify() {
    const context = /** @type {AudioContext} */ (this.#amplifier?.context ?? new AudioContext());
    context.resume().catch(this.#onRefused); // A phone call or the lock screen suspends it.
    if (this.#amplifier) return;
    if ("audioSession" in navigator) Object.assign(navigator.audioSession, { type: "playback" }); // Silent mode would mute it.
    this.#amplifier = new GainNode(context, { gain: 0 });
    context.createMediaElementSource(this.element).connect(this.#amplifier).connect(context.destination);
  }

  pause() {
    this.element.pause();
  }

  /**
   * @param {number} position In timeline frames.
   * @param {boolean} playing
   * @param {{volume: number, muted: boolean, playbackRate: number}} player
   */
  follow(position, playing, { volume, muted, playbackRate }) {
    const sound = this.#sound,
      audio = this.element;
    if (!sound) return;
    const at = position - sound.start,
      audible = playing && at >= 0 && at < sound.length;
    const time = (sound.in + Math.min(Math.max(0, at), sound.length)) / this.#fps;
    if (!audible) this.pause();
    if (time >= audio.duration || audio.error) return;
    if (!audio.seeking && Math.abs(audio.currentTime - time) > (audio.paused ? 0.5 / this.#fps : maxDrift * playbackRate))
      audio.currentTime = time;
    const gain = volume * 10 ** (sound.level / 20) * faded(sound, at, sound.length);
    if (this.#amplifier) this.#amplifier.gain.value = muted ? 0 : gain;
    else audio.volume = gain;
    audio.muted = muted;
    if (audio.playbackRate !== playbackRate) audio.playbackRate = playbackRate;
    if (audible && audio.paused && !audio.ended) audio.play().catch((error) => error.name === "NotAllowedError" && this.#onRefused());
  }
}
