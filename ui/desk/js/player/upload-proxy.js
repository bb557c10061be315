// The server makes a proxy of uploaded video or audio that browsers can't play correctly, when a page first needs it.
import { address } from "../parts/file.js";
import { absence, retryLater } from "./outage.js";
import { about } from "../parts/words.js";

/**
 * @typedef {object} Status
 * @property {"checking" | "" | "waiting" | "rendering" | "done" | "failed"} state It is "" if the original plays.
 * @property {string} [id] Of a light preview.
 * @property {number} [bit_rate] Of a light preview's original.
 * @property {number} [frames]
 * @property {number} [rendered]
 * @property {number} [seconds_left]
 * @property {string} [reason] Why the time left is unknown.
 * @property {string} [error]
 */

const pollInterval = 1000; // milliseconds, times the position among pending proxies

/** @type {Map<string, Status>} By the address that gives it. */
const known = new Map();

/** Dispatches "change" when any status changes. */
export const proxyChanges = new EventTarget();

/** @type {(status?: Status) => boolean} */
export const isPending = (status) => /checking|waiting|rendering/.test(status?.state ?? "");

/** @type {(take: any) => Status | undefined} Asks the server the first time. It is undefined unless take is uploaded video or audio. */
export function proxyStatus(take) {
  if (!["film", "sound"].includes(take.kind) || take.file.type !== "input" || take.route) return undefined;
  return statusAt(address(take, { proxy: "status", v: take.v ?? "" }));
}

/** @type {(url: string) => Status} Asks the server the first time. */
export function statusAt(url) {
  if (!known.has(url)) {
    known.set(url, { state: "checking" });
    poll(url);
  }
  return known.get(url);
}

/** @param {string} url Gave the status of a proxy that then failed to load. The original is used until it is ready again. */
export function recheck(url) {
  if (known.get(url)?.state !== "done") return;
  known.set(url, { state: "" });
  retryLater(() => poll(url));
  proxyChanges.dispatchEvent(new Event("change"));
}

/** @type {(take: any) => any} Returns take, or a copy that plays its finished proxy. */
export const withProxy = (take) => (proxyStatus(take)?.state === "done" ? { ...take, proxy: true, length_ms: take.length_ms || 1 } : take);

/** @type {(status: Status) => string} */
export function progressOf({ frames, rendered = 0, seconds_left: left, reason }) {
  const progress = frames
    ? `${Math.floor((99 * rendered) / frames)}%${reason ? `. ${reason}` : `, ${about(left ?? 0)} left.`}`
    : "Waiting for your other videos.";
  return `${progress} Renders and exports use the original.`;
}

/** @param {string} url */
async function poll(url) {
  try {
    const response = await fetch(url, { cache: "no-store" });
    if (response.status >= 500) throw new Error(`HTTP ${response.status}`);
    known.set(url, response.ok ? await response.json() : { state: "" });
  } catch {
    if (/^(checking|)$/.test(known.get(url).state)) {
      // Meanwhile the original is tried, which explains an outage.
      known.set(url, { state: "" });
      absence(url).then((why) => retryLater(() => poll(url), why));
    }
  }
  proxyChanges.dispatchEvent(new Event("change"));
  const position = [...known.keys()].filter((key) => isPending(known.get(key))).indexOf(url) + 1;
  if (position) setTimeout(poll, pollInterval * position, url);
}
