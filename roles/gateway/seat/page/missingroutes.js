// Notices about node packs' requests that the gateway doesn't answer. A failed upload or a waiting job
// is reported every time. Packs make other requests at every page load, so those share one card, and a
// request that the participant has acknowledged isn't mentioned again.
// @ts-expect-error ComfyUI's frontend provides this module.
import { api } from "../../scripts/api.js";

/** @typedef {{kind: "upload" | "job" | "control", pack: string, route: string, text: string, at: number}} Notice */
/** @typedef {(path: string, body: unknown) => Promise<unknown>} Ask */

const setting = "Workshop.MissingRoutes", maxAcknowledged = 200;

/** @type {Map<string, Notice>} The gateway forgets a notice after a few minutes. */
const received = new Map();
/** @type {string[] | undefined} */
let acknowledged;
let loading = false, changed = () => {};

/** @param {Notice} n */
const keyOf = (n) => `${n.kind} ${n.pack} ${n.kind === "control" ? n.route : ""}`;

/** @param {() => void} redraw is called when the cards have changed. */
export function followMissingRoutes(redraw) {
  changed = redraw;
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
  const controls = all.filter((n) => n.kind === "control" && acknowledged?.includes(keyOf(n)) === false);
  const uploads = { words: "Open Uploads", press: () => void open("workshop/uploads", "_blank") };
  const acknowledge = () => {
    acknowledged = [...(acknowledged ?? []), ...controls.map(keyOf)].slice(-maxAcknowledged);
    ask(`/settings/${setting}`, acknowledged).catch(() => {}); // Otherwise the card returns after a reload.
  };
  return [
    ...urgent.map((n) => ({ key: `route ${keyOf(n)} ${n.at}`, at: n.at, text: `${n.pack}: ${n.text}`, buttons: n.kind === "upload" ? [uploads] : [] })),
    ...(controls.length && !urgent.length ? [{ key: "routes", text: summary(controls), buttons: [{ words: "OK", press: acknowledge }] }] : []),
  ];
}
