// Draws the soundtrack's waveform from peaks that the server computes.
import { faded } from "./cut-finish.js";
import { address } from "../parts/file.js";
import { getWhenOnline } from "../parts/gate.js";
import { isPending } from "../player/upload-proxy.js";

const ns = "http://www.w3.org/2000/svg";
const barSpacing = 3; // pixels
const pollInterval = 1000,
  retryInterval = 5000; // milliseconds
const minFullScale = 32; // of 255, so that near silence doesn't look loud

export class Waveform {
  node = document.createElementNS(ns, "svg");
  #path = this.node.appendChild(document.createElementNS(ns, "path"));
  #address = "";
  #peaks = new Uint8Array();
  #peaksPerSecond = 1;
  #redraw = () => {};

  /**
   * @param {import("./cut-finish.js").PlacedSound | undefined} sound
   * @param {number} fps
   * @param {number} scale In pixels per frame.
   */
  draw(sound, fps, scale) {
    const wanted = sound?.source ? address(sound.source, { proxy: "waveform", v: sound.source.v }) : "";
    this.#redraw = () => this.draw(sound, fps, scale);
    if (wanted !== this.#address) {
      [this.#address, this.#peaks] = [wanted, new Uint8Array()];
      if (wanted) this.#load(wanted);
    }
    const width = this.#peaks.length && sound.length * scale,
      fullScale = this.#peaks.reduce((a, b) => Math.max(a, b), minFullScale);
    const peakAt = (/** @type {number} */ x) => ((sound.in + x / scale) / fps) * this.#peaksPerSecond;
    let bars = "";
    for (let x = 0; x < width && peakAt(x) < this.#peaks.length; x += barSpacing) {
      const peak = Math.max(...this.#peaks.subarray(Math.floor(peakAt(x)), Math.ceil(peakAt(x + barSpacing))));
      const height = Math.max(3, Math.round((100 * peak * faded(sound, x / scale, sound.length)) / fullScale));
      bars += `M${x + 1} ${-height}V${height}`;
    }
    this.node.setAttribute("viewBox", `0 -100 ${width} 200`);
    this.node.setAttribute("preserveAspectRatio", "none");
    this.#path.setAttribute("d", bars);
  }

  /** @param {string} wanted Requested until the peaks are ready or the soundtrack changes. */
  async #load(wanted) {
    const status = await getWhenOnline(wanted).catch((error) => ({ retry: error.status >= 429 }));
    if (wanted !== this.#address) return;
    if (status.retry || isPending(status)) setTimeout(() => this.#load(wanted), status.retry ? retryInterval : pollInterval);
    if (!status.peaks) return;
    this.#peaks = Uint8Array.from(atob(status.peaks), (byte) => byte.charCodeAt(0));
    this.#peaksPerSecond = status.peaks_per_second;
    this.#redraw();
  }
}
