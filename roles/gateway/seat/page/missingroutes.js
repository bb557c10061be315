// Notices about node packs' requests that the gateway doesn't answer. A failed upload or a waiting job
// is reported every time. Packs also make requests whenever a page loads, so any other is reported only
// if it followed the participant's action in this page. Those share one card, and a request that the
// participant has acknowledged isn't mentioned again.
// @ts-expect-error ComfyUI's frontend provides this module.
import { api } from "../../scripts/api.js";
// @ts-expect-error ComfyUI's frontend provides this module.
import { app } from "../../scripts/app.js";

/** @typedef {{kind: "upload" | "job" | "control", pack: string, route: string, text: string, at: number}} Notice */
/** @typedef {(path: string, body: unknown) => Promise<unknown>} Ask */

const setting = "Workshop.MissingRoutes",
  maxAcknowledged = 200;
/** A request follows an action if it starts within this many milliseconds. */
const reactionTime = 1000;
const maxActions = 100,
  maxAttempted = 200;

/** @type {number[]} The times of the participant's latest actions, by the page's clock. */
let actions = [];
/** @type {string[]} The paths of the failed requests that followed one. */
let attempted = [];

/** @type {Map<string, Notice>} The gateway forgets a notice after a few minutes. */
const received = new Map();
/** @type {string[] | undefined} */
let acknowledged;
let loading = false,
  changed = () => {};

/** @param {Notice} n */
const keyOf = (n) => `${n.kind} ${n.pack} ${n.kind === "control" ? n.route : ""}`;

/** @param {() => void} redraw is called when the cards have changed. */
export function followMissingRoutes(redraw) {
  changed = redraw;
  for (const type of ["pointerdown", "pointerup", "click", "keydown", "change", "drop", "paste"]) {
    addEventListener(type, noteAction, { capture: true, passive: true });
  }
  // The observer also sees images and XMLHttpRequest, but can miss a fetch whose body is never read.
  new PerformanceObserver((list) => {
    for (const entry of /** @type {PerformanceResourceTiming[]} */ (list.getEntries()))
      noteResponse(entry.name, entry.startTime, entry.responseStatus);
  }).observe({ type: "resource" });
  const send = window.fetch.bind(window);
  window.fetch = async (...request) => {
    const started = performance.now(),
      response = await send(...request);
    noteResponse(response.url, started, response.status);
    return response;
  };
}

/**
 * Ignores clicks on the loading screen and in the workshop's own panel, which no pack handles.
 * @param {Event} event
 */
function noteAction(event) {
  const inPanel = event.target instanceof Element && event.target.closest("#workshop");
  if (event.isTrusted && !inPanel && app.extensionManager?.workflow?.activeWorkflow)
    actions = [...actions, event.timeStamp].slice(-maxActions);
}

/**
 * @param {string} url
 * @param {number} started
 * @param {number | undefined} status is undefined in browsers that don't report it.
 */
function noteResponse(url, started, status) {
  if (![404, 405, undefined].includes(status) || !url.startsWith(`${location.origin}/`)) return;
  if (!actions.some((at) => at <= started && started - at < reactionTime)) return;
  const full = new URL(url).pathname;
  const path = (full.startsWith(`${api.api_base}/`) ? full.slice(api.api_base.length) : full).replace(/^(\/api)+(?=\/)/, "");
  if (attempted.includes(path)) return;
  attempted = [...attempted, path].slice(-maxAttempted);
  if ([...received.values()].some(followedAction)) changed(); // Otherwise the notice is still on its way.
}

/** @param {Notice} n */
function followedAction({ kind, route }) {
  return kind === "control" && attempted.some((path) => path === route || path.startsWith(route.endsWith("/") ? route : `${route}/`));
}

async function loadAcknowledged() {
  loading = true;
  const stored = await api.getSetting(setting).catch(() => null);
  acknowledged = Array.isArray(stored) ? stored : [];
  changed();
}

/**
 * Lists each piece of advice once, after the packs that it applies to.
 * @param {Notice[]} notices
 */
function summary(notices) {
  const lines = [...new Set(notices.map((n) => n.text))].map((text) => {
    const packs = new Set(notices.filter((n) => n.text === text).map((n) => n.pack));
    return `${[...packs].sort().join(", ")}: ${text}`;
  });
  return ["Some node pack controls don't work in this workshop.", ...lines].join("\n");
}

/**
 * @param {{missing_routes?: Notice[], read: number[]}} now
 * @param {Ask} ask
 */
export function missingRoutes(now, ask) {
  for (const n of now.missing_routes ?? []) {
    if (n.at >= (received.get(keyOf(n))?.at ?? 0)) received.set(keyOf(n), n);
  }
  const all = [...received.values()];
  if (all.length && !loading) void loadAcknowledged();
  const urgent = all.filter((n) => n.kind !== "control" && !now.read.includes(n.at));
  const controls = all.filter((n) => followedAction(n) && acknowledged?.includes(keyOf(n)) === false);
  const uploads = { words: "Open Uploads", press: () => void open("workshop/uploads", "_blank") };
  const acknowledge = () => {
    acknowledged = [...(acknowledged ?? []), ...controls.map(keyOf)].slice(-maxAcknowledged);
    ask(`/settings/${setting}`, acknowledged).catch(() => {}); // Otherwise the card returns after a reload.
  };
  return [
    ...urgent.map((n) => ({
      key: `route ${keyOf(n)} ${n.at}`,
      at: n.at,
      text: `${n.pack}: ${n.text}`,
      buttons: n.kind === "upload" ? [uploads] : [],
    })),
    ...(controls.length && !urgent.length
      ? [{ key: "routes", text: summary(controls), buttons: [{ words: "OK", press: acknowledge }] }]
      : []),
  ];
}
