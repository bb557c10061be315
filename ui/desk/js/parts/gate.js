// What a page asks the gateway, and what the gateway tells by itself. Addresses are relative to the page's own.
import { pointerReleased } from "../../../assets/js/pointer.js";
import { ServerMonitor } from "../../../assets/js/watchdog.js";
import { connection, offlineMessage, setConnection, sleep, throughDropouts } from "./connection.js";

/** @type {ServerMonitor | undefined} Set by monitorServer. */
let monitor;

/** @type {(changed: () => void) => ServerMonitor} Starts watching for an outage. Call it before listen. */
export const monitorServer = (changed) => (monitor = new ServerMonitor({
  probeURL: "class",
  reconnect: () => socket.close(),
  changed() {
    if (monitor.down) {
      for (const request of inFlight) request.abort(); // They would hang for minutes.
      dropped();
    }
    changed();
  },
}));

const probePause = 1000, probeTimeout = 10_000; // milliseconds
/** @type {Set<AbortController>} */
const inFlight = new Set();

/** Marks the page as offline until the server answers under the page's own sign-in. */
async function dropped() {
  if (connection.offline) return;
  setConnection(true);
  for (;;) {
    await sleep(connection.signedOut ? 3 * probePause : probePause);
    const reply = await fetch("class", { cache: "no-store", signal: AbortSignal.timeout(probeTimeout) }).catch(() => null);
    const user = (await reply?.json().catch(() => null))?.user;
    if (user ? !isOwnUser(user) : [401, 403].includes(reply?.status)) signedOut();
    else if (user && !monitor?.down) break;
  }
  setConnection(false);
  if (socket?.readyState === WebSocket.CLOSED) connect();
}

/** @type {(user: string) => boolean} The first user that the server names is the page's. */
const isOwnUser = (user) => (connection.user ||= user) === user;

/** Reloads the page, which asks who this is, unless that would lose unsaved work. */
export function signedOut() {
  if (!connection.signedOut && dispatchEvent(new Event("beforeunload", { cancelable: true }))) location.reload();
  dropped();
  setConnection(true, true);
}

/** @returns {never} */
export function unreachable() {
  throw Object.assign(new Error(offlineMessage), { status: 0 });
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

/** @type {(path: string) => Promise<any>} Like get, but it waits through dropouts. */
export const getWhenOnline = (path) => throughDropouts(() => get(path));

export const newRequestID = () => crypto.getRandomValues(new Uint32Array(4)).join("-");

/** post changes something. Requests with the same ID have one effect; a browser may resend one by itself. */
export const post = (path, body, id = newRequestID(), options = {}) =>
  ask(path, { ...options, method: "POST", headers: { "Content-Type": "application/json", "Comfyume-Request": id }, body: JSON.stringify(body) });

/** @type {Map<string, string>} The IDs of unconfirmed requests, by content. */
const unconfirmed = new Map();

/**
 * Posts a request that creates something. If the user tries again after a lost reply, it gets the same ID.
 * @param {string} path
 * @param {object} body
 * @param {string} [field] Sends the ID in this field, for a route that recognises repeats itself.
 */
export async function postOnce(path, body, field) {
  const key = JSON.stringify([path, body]), resent = unconfirmed.has(key), id = unconfirmed.get(key) ?? newRequestID();
  unconfirmed.set(key, id);
  const reply = await (field ? post(path, { ...body, [field]: id }) : post(path, body, id)).catch((error) => {
    if (error.status === 400 && !error.said?.jobs) unconfirmed.delete(key); // the same ID would get the same refusal
    throw error;
  });
  unconfirmed.delete(key);
  return { ...reply, resent };
}

/** @type {((reason: string) => Promise<string>) | undefined} */
let requireKey;

/** @type {(source: typeof requireKey) => unknown} Sets where a paid job's Comfy.org API key comes from. */
export const setKeySource = (source) => (requireKey = source);

/** ask is either. What it throws has the status, 0 if the server's reply didn't arrive. */
export async function ask(path, options = {}) {
  if (monitor?.down || connection.signedOut) unreachable();
  const request = new AbortController(), signal = AbortSignal.any([request.signal, options.signal ?? request.signal]);
  // The first reads must match their preloads. A viewer's page has no sign-in, and each header would cost it a preflight.
  const namesUser = connection.user && globalThis.origin !== "null";
  const headers = { ...options.headers, ...(namesUser && { "Comfyume-User": connection.user }) };
  inFlight.add(request);
  const answer = await fetch(withFilm(path), { ...options, headers, signal }).catch(() => null);
  const said = await answer?.json().catch((error) => (error.name === "SyntaxError" ? {} : undefined));
  inFlight.delete(request);
  const { ok, status } = answer ?? {};
  if (status === 401 || (path === "class" && said?.user && !isOwnUser(said.user))) signedOut();
  // A proxy or a standby may answer in the server's place.
  if (said === undefined || connection.signedOut || status === 408 || (status > 501 && !said.error) || answer.headers.has("Comfyume-Standby")) {
    if (options.signal?.reason?.name !== "AbortError") dropped();
    unreachable();
  }
  if (said.error?.type === "comfy_key_required" && requireKey && !headers["Comfyume-Key"]) { // Only paid jobs are sent with the key.
    return ask(path, { ...options, headers: { ...options.headers, "Comfyume-Key": await requireKey(said.error.message) } });
  }
  await pointerReleased();
  if (!ok) throw Object.assign(new Error(said.error?.message ?? `The request failed (HTTP ${status}).`), { said, status });
  return said;
}

const first = 1000, longest = 15_000; // milliseconds until the next try, when the line is cut

const listeners = [];
let socket = null, reconnecting = 0, wait = first, latestClass = null, shares = "mine", changes = false;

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
  if (type === "workshop" && !isOwnUser(data.user)) signedOut();
  if (connection.signedOut) return socket.close(); // It may be someone else's.
  if (type === "workshop") latestClass = data;
  for (const { heard } of listeners) heard(type, data);
}

function connect() {
  clearTimeout(reconnecting);
  let opened = false;
  socket = new WebSocket(new URL("../ws", location.href));
  socket.binaryType = "arraybuffer";
  socket.onopen = () => {
    wait = first;
    opened = true;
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
    if (!opened && monitor) get("class").catch((error) => error.status === 403 && signedOut()); // A failure shows the notice.
    reconnecting = setTimeout(connect, wait);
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
