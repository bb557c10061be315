// What a page asks the gateway, and what the gateway tells by itself. Addresses are relative to the page's own.
import { pointerReleased } from "../../../assets/js/pointer.js";
import { ServerMonitor } from "../../../assets/js/watchdog.js";

/** @type {ServerMonitor | undefined} Set by monitorServer. */
let monitor;

/** @type {(changed: () => void) => ServerMonitor} Starts watching for an outage. Call it before listen. */
export const monitorServer = (changed) => (monitor = new ServerMonitor({ probeURL: "class", reconnect: () => socket.close(), changed }));

/** @returns {never} */
function unreachable() {
  const advice = monitor?.down ? monitor.advice() : "Try again shortly. Jobs you've already queued aren't affected.";
  throw Object.assign(new Error(`Can't connect to the server. ${advice}`), { status: 0 });
}

/** @type {() => string} The ID of the film in the page's address, or "" for the first film. */
export const filmID = () => new URLSearchParams(globalThis.location?.search).get("film") ?? "";

/** @type {(url: string, id?: string) => string} Adds the page's film to an address that names none. */
export function withFilm(url, id = filmID()) {
  if (!id || /[?&]film=/.test(url)) return url;
  return url.replace(/^[^#]*/, (path) => `${path}${path.includes("?") ? "&" : "?"}film=${encodeURIComponent(id)}`);
}

/** get reads something; what the gateway refuses is thrown, in its own words. */
export const get = (path) => ask(path);

/** post changes something. */
export const post = (path, body) => ask(path, { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(body) });

/** ask is either. What it throws has the status, 0 if nothing was answered. */
export async function ask(path, options) {
  if (monitor?.down) unreachable(); // The request would hang for minutes.
  const answer = await fetch(withFilm(path), options).catch(unreachable);
  if (answer.status === 401) location.reload(); // it asks who this is
  const said = await answer.json().catch(() => ({}));
  await pointerReleased();
  const { ok, status } = answer;
  if (!ok) throw Object.assign(new Error(said.error?.message ?? `The request failed (HTTP ${status}).`), { said, status });
  return said;
}

const first = 1000, longest = 15_000; // milliseconds until the next try, when the line is cut

const listeners = [];
let socket = null, wait = first, latestClass = null, shares = "mine", changes = false;

/**
 * listen has the gateway tell what ComfyUI's page hears too: heard is called with the type and the data of each
 * message, and as heard("preview", { about, picture }) with each picture of a running job. line(open) says whether
 * the line stands. All listeners of a page share one socket.
 * @param {(type: string, data: any) => unknown} heard
 * @param {(open: boolean) => unknown} [line]
 * @param {boolean} [jobs] False if the listener needs no job events or previews.
 */
export function listen(heard, line = () => {}, jobs = true) {
  listeners.push({ heard, line, jobs });
  if (!socket) connect();
  else if (socket.readyState === WebSocket.OPEN) subscribe();
  if (latestClass) heard("workshop", latestClass);
}

/**
 * Calls refresh shortly after any of the user's jobs is queued, starts or ends, however it was queued. The gateway also
 * sends a status on every connection, which covers jobs that ended while the page was loading or offline.
 * Call this before awaiting the page's first request, so that no change is missed.
 * @param {() => unknown} refresh
 */
export function onQueueChange(refresh) {
  let timer = 0;
  listen((type) => {
    if (type !== "status") return;
    timer ||= setTimeout(() => {
      timer = 0;
      refresh();
    }, 500);
  }, undefined, false);
}

/** Asks for a "workshop_shares" message whenever any visible share changes. Call it after listen. */
export function followAllShares() {
  shares = "all";
  if (socket.readyState === WebSocket.OPEN) subscribe();
}

/** Asks for "workshop_changes" messages. Call it after listen. */
export function followChanges() {
  if (changes) return;
  changes = true;
  if (socket.readyState === WebSocket.OPEN) subscribe();
}

const say = (type, data) => socket.send(JSON.stringify({ type, data }));
const subscribe = () => say("workshop", { all: listeners.some((l) => l.jobs), shares, changes, heartbeat: Boolean(monitor) });
const tellLine = (open) => pointerReleased().then(() => listeners.forEach((l) => l.line(open)));

async function deliver(type, data) {
  await pointerReleased();
  if (type === "workshop") latestClass = data;
  for (const { heard } of listeners) heard(type, data);
}

function connect() {
  socket = new WebSocket(new URL("../ws", location.href));
  socket.binaryType = "arraybuffer";
  socket.onopen = () => {
    wait = first;
    say("feature_flags", { supports_preview_metadata: true });
    subscribe();
    tellLine(true);
  };
  socket.onmessage = ({ data }) => {
    monitor?.heard();
    if (typeof data !== "string") return preview(data, deliver);
    const said = JSON.parse(data);
    if (said.type === "workshop_heartbeat") monitor?.learn(said.data);
    else deliver(said.type, said.data);
  };
  socket.onclose = () => {
    tellLine(false);
    setTimeout(connect, wait);
    wait = Math.min(longest, wait * 2);
  };
}

const withMetadata = 4; // the kind of frame that says of which job it is

function preview(frame, heard) {
  const view = new DataView(frame);
  if (frame.byteLength < 8 || view.getUint32(0) !== withMetadata) return;
  const end = 8 + view.getUint32(4);
  const about = JSON.parse(new TextDecoder().decode(new Uint8Array(frame, 8, end - 8)));
  heard("preview", { about, picture: new Blob([new Uint8Array(frame, end)], { type: about.image_type }) });
}
