// Far from the server, a video needs several round trips to start. The newest take is the one most likely to be
// opened, so its download begins before the click. The player then finds the data in the browser's media cache.
import { shown, way } from "../parts/file.js";
import { forLink } from "./light-preview.js";
import { proxyChanges } from "./upload-proxy.js";

const maxBytes = 10e6; // a whole class shares one link

/** @typedef {import("./posters.js").Take & {size: number}} Take */

/** Downloads one video in the background, at most once. */
export class VideoPrefetch {
  /** @type {HTMLVideoElement | null} */
  #video = null;
  #url = "";
  #candidate;
  #idle;

  /**
   * @param {() => Take | undefined} candidate Returns the take to download now, if any.
   * @param {() => Promise<unknown>} idle Resolves once the page has loaded what it shows.
   */
  constructor(candidate, idle) {
    this.#candidate = candidate;
    this.#idle = idle;
    proxyChanges.addEventListener("change", () => this.update());
  }

  /** Starts the download if the candidate has changed. */
  async update() {
    await this.#idle();
    const take = this.#candidate();
    // Without a poster, the video may be unplayable, and its proxy may still be on its way.
    if (take?.kind !== "film" || !take.poster || way(take) !== "video" || take.size > maxBytes) return;
    const savesData = /** @type {{connection?: {saveData?: boolean}}} */ (navigator).connection?.saveData;
    if (document.hidden || savesData || shown(take) === this.#url || forLink(take).pending) return;
    this.#stop();
    this.#url = shown(take);
    this.#video = Object.assign(document.createElement("video"), {
      preload: "auto",
      muted: true,
      onerror: () => this.#stop(),
      src: shown(forLink(take)),
    });
  }

  /**
   * Frees the link for the takes that are being opened, unless the download is one of them.
   * @param {Take[]} takes
   */
  yieldTo(takes) {
    if (!takes.some((take) => shown(take) === this.#url)) this.#stop();
  }

  #stop() {
    this.#video?.removeAttribute("src");
    this.#video?.load();
    this.#video = null;
  }
}
