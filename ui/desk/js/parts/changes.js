// Keeps a page up to date: the gateway announces what has changed, and the page fetches the difference.
import { applyPatch } from "../../../assets/js/patch.js";
import { connection, onConnection } from "./connection.js";
import { followChanges, get, listen } from "./gate.js";

/** @typedef {"takes" | "films" | "uploads" | "queue" | "failures" | "shares" | "workflows"} Topic "films" includes cuts and render requests. */

const batchDelay = 250,
  retryDelay = 10_000; // milliseconds

/**
 * Calls refresh after any of the topics changes, and after every connection. Calls never overlap, and one that fails is repeated.
 * Subscribe before awaiting the first read, so that no change is missed.
 * @param {Topic[]} topics
 * @param {(changed: Topic[]) => unknown} refresh
 */
export function onWorkChange(topics, refresh) {
  /** @type {Set<Topic>} */
  const pending = new Set();
  let isBusy = false,
    isAnnounced = false,
    sharesVersion = "";
  const add = async (/** @type {Topic[]} */ changed) => {
    for (const topic of changed) if (topics.includes(topic)) pending.add(topic);
    if (isBusy || !pending.size) return;
    isBusy = true;
    await new Promise((resume) => setTimeout(resume, batchDelay));
    const batch = [...pending];
    pending.clear();
    try {
      await refresh(batch);
    } catch {
      setTimeout(add, retryDelay, batch);
    }
    isBusy = false;
    add([]);
  };
  /** @type {(type: string, data: any) => void} */
  const receive = (type, data) => {
    if (type === "workshop_changes") {
      isAnnounced = true;
      add(data.topics);
    } else if (type === "workshop" && sharesVersion !== (data.my_shares_version ?? data.shares_version ?? "")) {
      sharesVersion = data.my_shares_version ?? data.shares_version ?? "";
      add(["shares"]);
    } else if (type === "status" && !isAnnounced) add(topics.filter((topic) => topic !== "shares")); // An older gateway announces only jobs.
  };
  listen(receive, () => (isAnnounced = false), false);
  onConnection(() => connection.offline || add(topics));
  followChanges();
}

/** @type {Map<string, {version: string, value: any}>} */
const latest = new Map();

/**
 * Like get, but it downloads only what differs from the previous response.
 * @param {string} route
 * @returns {Promise<any>} The whole response, which the caller may modify.
 */
export async function getLatest(route) {
  const base = latest.get(route),
    response = await get(`${route}${route.includes("?") ? "&" : "?"}delta=${base?.version ?? ""}`);
  if (!response.patch) return response; // from an older gateway
  const value = applyPatch(base?.value, response.patch);
  latest.set(route, { version: response.version, value });
  return structuredClone(value);
}
