// The small picture of a take. It is the poster that its GPU machine made. Without one, pictures come small from the
// gateway, and of a film the browser shows the first frame. What
// is in the window comes first, and what has left the page not at all: who scrolls fast does not wait for the way.
import { el, icon } from "../parts/dom.js";
import { codecOf, format, posterOf, shown, thumbnailOf, way } from "../parts/file.js";
import { forLink } from "./light-preview.js";
import { head } from "./head.js";
import { absence, retryLater } from "./outage.js";

const SMALL = 400; // pixels
const KEPT = 600; // first frames of films
const REST = 60; // milliseconds

/** Line does a few things at a time, and begins nothing while the page scrolls. */
class Line {
  constructor(atOnce) {
    this.atOnce = atOnce;
    this.running = 0;
    this.wanted = [];
    this.onIdle = [];
    addEventListener("scroll", () => this.later(REST), { passive: true, capture: true });
  }

  /**
   * @param {HTMLElement} host
   * @param {() => Promise<unknown>} work
   * @param {number} [visibleAtOnce] A higher limit that applies while host is in the window.
   */
  want(host, work, visibleAtOnce = this.atOnce) {
    this.wanted.push([host, work, visibleAtOnce]);
    if (!this.soon) this.later(0);
  }

  /** @param {number} delay In milliseconds. */
  later(delay) {
    clearTimeout(this.soon);
    this.soon = setTimeout(() => {
      this.soon = null;
      this.go();
    }, delay);
  }

  /** @returns {Promise<unknown>} Resolves once nothing is running or waiting. */
  idle() {
    return new Promise((done) => {
      this.onIdle.push(done);
      if (!this.soon) this.later(0);
    });
  }

  go() {
    this.wanted = this.wanted.filter(([host]) => host.isConnected);
    if (!this.running && !this.wanted.length) for (const done of this.onIdle.splice(0)) done();
    while (this.wanted.length && !this.soon) {
      const i = this.wanted.findIndex(([host]) => seenNow(host));
      const [, work, visibleAtOnce] = this.wanted.at(i); // -1 is the last one
      if (this.running >= (i < 0 ? this.atOnce : visibleAtOnce)) return;
      this.wanted.splice(i, 1);
      this.running++;
      work().then(() => {
        this.running--;
        this.go();
      });
    }
  }
}

function seenNow(host) {
  const { top, bottom } = host.getBoundingClientRect();
  return bottom > 0 && top < innerHeight;
}

// Over HTTP/1.1 a browser has six connections to a server. HTTP/2 and HTTP/3 can load a whole screen of images together.
const multiplexed = performance.getEntriesByType("navigation").some((entry) => "nextHopProtocol" in entry && /^h[23]/.test(String(entry.nextHopProtocol)));
const postersAtOnce = multiplexed ? 64 : 4;
const thumbnailsAtOnce = multiplexed ? 12 : 4; // the gateway has to scale these, and gives up on those that wait too long
const pictures = new Line(4), films = new Line(2);
const seen = new Set(); // pictures that the browser has
const frames = new Map(); // first frames by take, the newest last: { url, seconds }

/** @type {() => Promise<unknown>} Resolves once the stills that were requested have loaded or failed. */
export const stillsLoaded = () => Promise.all([pictures.idle(), films.idle()]);

const plain = (shape, words) => el("span.plain", icon(shape), words);
const shapes = { film: "film", sound: "sound", picture: "picture" };

/** @type {(host: HTMLElement, why: string, load: () => void) => void} Labels a file that the server can't read now, and loads it again later. */
function showUnavailable(host, why, load) {
  const label = why === "lost" ? plain("alert", "Lost") : plain("clock", why === "offline" ? "Loading…" : "Unavailable");
  host.prepend(label);
  retryLater(() => {
    label.remove();
    load(); // A queue drops a host that has left the page.
  }, why);
}

/** still is that picture. told hears how many seconds a film has. */
export function still(take, told = /** @type {(seconds: number) => void} */ (() => {})) {
  const host = el("div.still");
  if (take.length_ms) told(take.length_ms / 1000);
  if (take.lost) host.prepend(plain("alert", "Lost"));
  else if (take.poster) picture(host, take);
  else if (way(take) === "img") picture(host, take);
  else if (take.file.type === "input" && !take.route && ["film", "picture"].includes(take.kind)) upload(host, take, told);
  else withoutServer(host, take, told);
  return host;
}

/** @type {(host: HTMLElement, take: any, told: (seconds: number) => void) => void} */
function withoutServer(host, take, told) {
  if (take.kind === "sound" || !way(take)) host.prepend(plain(shapes[take.kind] ?? "copy", format(take)));
  else film(host, take, told);
}

/** @type {typeof withoutServer} Uploads have no posters. The gateway makes their thumbnails if it has ffmpeg. */
function upload(host, take, told) {
  const img = el("img", { alt: "", decoding: "async", draggable: "false" });
  films.want(host, () => {
    img.src = `uploads?${new URLSearchParams({ ...take.file, thumbnail: "2", v: take.v ?? "" })}`;
    return img.decode().then(() => host.prepend(img), async () => {
      if ((await absence(img.src)) === "offline") showUnavailable(host, "offline", () => upload(host, take, told));
      else withoutServer(host, take, told);
    });
  });
}

function picture(host, take) {
  const img = el("img", { alt: "", decoding: "async", draggable: "false" });
  const url = take.poster ? posterOf(take) : thumbnailOf(take, SMALL);
  if (seen.has(url)) {
    img.onerror = () => { // It has left the cache.
      img.remove();
      seen.delete(url);
      picture(host, take);
    };
    img.src = url;
    host.append(img);
    return;
  }
  pictures.want(host, async () => {
    img.src = url;
    try {
      await img.decode();
      seen.add(url);
      host.prepend(img);
    } catch {
      const why = await absence(url);
      if (why) showUnavailable(host, why, () => picture(host, take));
      else host.prepend(plain("alert", "Corrupt"));
    }
  }, take.poster ? postersAtOnce : thumbnailsAtOnce);
}

function film(host, take, told) {
  const show = ({ url, seconds }) => {
    host.prepend(el("img", { alt: "", src: url, draggable: "false" }));
    told(seconds);
  };
  const kept = frames.get(take.id);
  if (kept) show(kept);
  else films.want(host, () => firstFrame(take).then(show, async (failure) => {
    const why = failure === "timeout" ? "offline" : await absence(shown(take));
    if (why) return showUnavailable(host, why, () => film(host, take, told));
    const { codec } = await head(take); // what no browser plays is not damaged
    host.prepend(codec ? plain("film", codecOf(codec)) : plain("alert", "Corrupt"));
  }));
}

/** firstFrame has the browser read as much of a film as it needs for one frame. */
async function firstFrame(take) {
  const frame = await capture(take, 0.001); // else its first frame is not painted
  frames.set(take.id, frame);
  if (frames.size > KEPT) {
    const [[oldest, { url }]] = frames;
    URL.revokeObjectURL(url);
    frames.delete(oldest);
  }
  return frame;
}

/** @type {(take: any, frame: number) => Promise<string>} Resolves to the address of a small copy of a video's frame, or of its last if frame is -1. */
export async function frameAt(take, frame) {
  const { fps, frames: all } = await head(take);
  return (await capture(take, fps ? ((frame < 0 ? all - 1 : frame) + 0.5) / fps : Infinity)).url;
}

/** @type {(take: any, position: number) => Promise<{url: string, seconds: number}>} */
async function capture(take, position) {
  const video = el("video", { preload: "metadata" });
  video.muted = true;
  const come = new Promise((done, fail) => {
    video.onloadedmetadata = () => (video.currentTime = Math.min(position, video.duration));
    video.onseeked = done;
    video.onerror = fail;
    setTimeout(fail, 20_000, "timeout");
  });
  video.src = shown(take);
  try {
    await come;
    const scale = Math.min(1, SMALL / Math.max(video.videoWidth, video.videoHeight));
    const canvas = el("canvas", { width: Math.round(video.videoWidth * scale), height: Math.round(video.videoHeight * scale) });
    canvas.getContext("2d").drawImage(video, 0, 0, canvas.width, canvas.height);
    const picture = await new Promise((done) => canvas.toBlob(done, "image/jpeg", 0.8));
    return { url: URL.createObjectURL(picture), seconds: video.duration };
  } finally {
    release(video);
  }
}

/** release ends the download and the decoder of a film that is not shown any more. */
export function release(video) {
  video.onerror = null;
  video.removeAttribute("src");
  video.load();
}

/** skim lets who moves over a film run through it. */
export function skim(host, take) {
  let video = null, needle;
  const leave = () => {
    if (!video) return;
    release(video);
    video.remove();
    needle.remove();
    video = null;
  };
  host.addEventListener("pointermove", (e) => {
    if (e.pointerType === "touch") return;
    if (!video) {
      if (forLink(take).pending) return;
      video = el("video", { preload: "auto" });
      video.muted = true;
      video.src = shown(forLink(take));
      needle = el("i.needle");
      host.append(video, needle);
    }
    const box = host.getBoundingClientRect(), part = Math.min(1, Math.max(0, (e.clientX - box.left) / box.width));
    needle.style.setProperty("left", `${part * 100}%`);
    if (video.duration && !video.seeking) video.currentTime = part * video.duration;
  });
  host.addEventListener("pointerleave", leave);
}
