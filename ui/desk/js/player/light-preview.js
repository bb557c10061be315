// Chooses between a heavy clip and its light preview, by the measured speed of the link.
import { button, el, store } from "../parts/dom.js";
import { address, playbackOf } from "../parts/file.js";
import { isPending, proxyChanges, recheck, statusAt } from "./upload-proxy.js";

const heavyBitRate = 2e6, // The server has the same two limits.
  minBytes = 250e3;
const proxyBitRate = 8e6; // an estimate for a file that plays as its proxy
const headroom = 1.5; // how much faster than a clip the link must be
const slowLink = 3.5e6,
  fastLink = 100e6; // bits per second; no probe is needed outside this range
const probeInterval = 20_000, // milliseconds
  previewWait = 20_000; // for which an original isn't loaded ahead, because it would block the link

/** @type {Map<string, number>} When each preview was first asked for. */
const asked = new Map();

let speed = Number(store.get("link", 0)), // bits per second, or 0 if unknown
  nextProbe = 0,
  remeasureTimer = 0,
  remeasureDelay = probeInterval,
  wantsOriginal = false;

/** @param {number} measured */
export function setLinkSpeed(measured) {
  store.set("link", (speed = Math.round(measured)));
  proxyChanges.dispatchEvent(new Event("change"));
}

/** @param {string} url Of a clip whose beginning is downloaded, for the observer to time. */
function probe(url) {
  fetch(`${url}&probe`, { cache: "no-store", headers: { Range: `bytes=0-${2 * minBytes}` } })
    .then((response) => response.blob())
    .catch(() => {}); // The next clip is measured instead.
}

/** @param {any} take While its preview stays on screen, the link is measured ever more rarely, in case it was only briefly slow. */
function remeasureLater(take) {
  remeasureTimer ||= setTimeout(() => {
    remeasureTimer = 0;
    if (!document.querySelector("[data-preview]")) return;
    remeasureDelay *= 2;
    if (!document.querySelector("[data-waiting]")) probe(playbackOf(take));
    remeasureLater(take);
  }, remeasureDelay);
}

/** Times the downloads of clips. A partly cached one looks too fast, so good news is confirmed without the cache. */
const observer = new PerformanceObserver((list) => {
  for (const { name, transferSize, responseStart, responseEnd } of /** @type {PerformanceResourceTiming[]} */ (list.getEntries())) {
    if (transferSize <= minBytes || !/[?&](play|proxy|light)=/.test(name)) continue;
    const measured = (8000 * transferSize) / Math.max(1, responseEnd - responseStart);
    if (name.endsWith("&probe") || measured <= Math.max(speed, slowLink)) setLinkSpeed(measured);
    else if (responseEnd > nextProbe && speed < fastLink) {
      nextProbe = responseEnd + probeInterval;
      probe(name);
    }
  }
});

/** @type {(take: any) => string} */
const statusURL = (take) => address(take, { light: "status", v: take.v ?? "" });

/** @type {(take: any) => void} Asks again for a preview that didn't load, as after the server has restarted. */
export const forgetPreview = (take) => recheck(statusURL(take));

/**
 * Returns a take as it should play now. Screenings and the dashboard have other routes, and always get the original.
 * @param {any} take
 * @param {{light?: boolean, original?: boolean}} [keep] The versions that the link's speed is no reason to replace.
 * @returns {any} A heavy clip gets the ID of its preview as `light`, or the state of a `pending` one.
 */
export function forLink(take, keep = {}) {
  const known = (8000 * take.size) / take.length_ms;
  if (take.kind !== "film" || !(take.size > minBytes) || known <= heavyBitRate || !/^(shared\/|$)/.test(take.route ?? "")) return take;
  observer.observe({ type: "resource" });
  const status = statusAt(statusURL(take)),
    bitRate = Math.min(status.bit_rate ?? known, take.proxy ? proxyBitRate : Infinity),
    fits = keep.original || (!keep.light && speed >= headroom * bitRate);
  if (fits || wantsOriginal) return take;
  if (status.id) remeasureLater(take);
  if (!asked.has(take.id)) asked.set(take.id, performance.now());
  const isDue = isPending(status) && performance.now() - asked.get(take.id) < previewWait;
  return { ...take, light: status.id, pending: isDue && status.state };
}

/** @returns {HTMLElement} The mark on a preview, with the button that changes quality until the page is reloaded. */
export function qualityControl() {
  const draw = () => {
    toggle.textContent = wantsOriginal ? "Auto quality" : "Show original";
    toggle.toggleAttribute("data-original", wantsOriginal);
  };
  const press = () => {
    wantsOriginal = !wantsOriginal;
    draw();
    proxyChanges.dispatchEvent(new Event("change"));
  };
  const toggle = button("Show original", { look: "plain", press });
  draw();
  return el("p.quality", el("span", "Preview quality"), toggle);
}
