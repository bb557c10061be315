// Downloads a playlist's clips ahead of playback, within a memory limit.

const maxAttempts = 3;
const stallTimeout = 30_000; // milliseconds without data, after which a download is given up

/**
 * @typedef {object} Download
 * @property {string} url
 * @property {number} bytes An estimate, until the response gives the size.
 */

/**
 * @typedef {object} Entry
 * @property {"waiting" | "loading" | "loaded" | "stream" | "retry" | "failed"} state "stream" is a clip that is too large to keep.
 * @property {number} attempts
 * @property {number} [bytes]
 * @property {Blob} [blob]
 * @property {AbortController} [abort]
 */

/** Keeps as many of the wanted clips as fit, in order. */
export class Preloader {
  /** @type {Map<string, Entry>} */
  #entries = new Map();
  /** @type {Download[]} */
  #wanted = [];
  #onChange;
  #limits;

  /**
   * @param {(url: string) => void} onChange Called when a download has ended.
   * @param {{total: number, clip: number, parallel: number}} [limits] Bytes in all, bytes of one clip, and simultaneous downloads.
   */
  constructor(onChange, limits = { total: 256e6, clip: 100e6, parallel: 2 }) {
    this.#onChange = onChange;
    this.#limits = limits;
  }

  /** @param {Download[]} downloads The clips, most urgent first. Any other clip is dropped. */
  want(downloads) {
    this.#wanted = downloads;
    const entries = new Map(downloads.map(({ url }) => [url, this.#entries.get(url) ?? { state: "waiting", attempts: 0 }]));
    for (const [url, entry] of this.#entries) if (!entries.has(url)) entry.abort?.abort();
    this.#entries = /** @type {Map<string, Entry>} */ (entries);
    this.#fill();
  }

  /** Tries interrupted downloads again. Call it when the server has just been reached. */
  retry() {
    for (const entry of this.#entries.values()) if (entry.state === "retry") entry.state = "waiting";
    this.#fill();
  }

  /** Starts again on the clips that have run out of attempts. */
  retryFailed() {
    for (const entry of this.#entries.values()) if (entry.state === "failed") Object.assign(entry, { state: "waiting", attempts: 0 });
    this.#fill();
  }

  /**
   * @param {string} url
   * @returns {Entry | undefined}
   */
  get(url) {
    return this.#entries.get(url);
  }

  #fill() {
    let total = 0;
    const due = [];
    for (const { url, bytes } of this.#wanted) {
      const entry = this.#entries.get(url),
        size = entry.bytes ?? bytes;
      if (size > this.#limits.clip) entry.state = "stream";
      if (entry.state === "stream" || entry.state === "failed") continue;
      total += size;
      if (total <= this.#limits.total) due.push({ url, entry });
      else unload(entry);
    }
    const unfinished = due.filter(({ entry }) => entry.state === "waiting" || entry.state === "loading");
    unfinished.forEach(({ url, entry }, i) => {
      if (i >= this.#limits.parallel)
        unload(entry); // after a jump, the next clips need the bandwidth
      else if (entry.state === "waiting") this.#load(url, entry);
    });
  }

  /**
   * @param {string} url
   * @param {Entry} entry
   */
  async #load(url, entry) {
    const abort = new AbortController();
    Object.assign(entry, { state: "loading", abort });
    let watchdog = 0;
    const alive = () => {
      clearTimeout(watchdog);
      watchdog = setTimeout(() => abort.abort(), stallTimeout);
    };
    /** @type {Blob | undefined} */
    let blob;
    try {
      alive();
      const response = await fetch(url, { cache: "no-cache", signal: abort.signal });
      if (!response.ok) throw new Error(`HTTP ${response.status}`);
      entry.bytes = Number(response.headers.get("Content-Length") ?? Infinity);
      this.#fill();
      if (entry.state === "loading") {
        const watched = response.body.pipeThrough(
          new TransformStream({
            transform(chunk, next) {
              alive();
              next.enqueue(chunk);
            },
          }),
        );
        blob = await new Response(watched, { headers: { "Content-Type": response.headers.get("Content-Type") ?? "" } }).blob();
      }
    } catch {
      /* counted as an attempt below */
    }
    clearTimeout(watchdog);
    abort.abort();
    if (entry.abort !== abort || this.#entries.get(url) !== entry) return; // no longer wanted
    if (blob) Object.assign(entry, { state: "loaded", blob });
    else if (entry.state === "loading") entry.state = ++entry.attempts < maxAttempts ? "retry" : "failed";
    this.#fill();
    this.#onChange(url);
  }
}

/** @param {Entry} entry Stops its download and frees its content. */
function unload(entry) {
  entry.abort?.abort();
  Object.assign(entry, { state: "waiting", abort: undefined, blob: undefined });
}
