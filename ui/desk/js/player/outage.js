// Tells a corrupt file from one that didn't arrive. Images and videos fail in the same way for both.
import { connection, online, sleep } from "../parts/connection.js";

const retryDelay = 30_000,
  reloadDelay = 1000,
  probeTimeout = 30_000; // milliseconds
const probeBytes = 1 << 20;

/** @type {Map<string, {at: number, recoveries: number}>} The files that failed although the server then answered. */
const suspects = new Map();

/**
 * Says why a file failed to load. A dropout may be over by now, so its first failure is always blamed on the network.
 * @param {string} url
 * @returns {Promise<"offline" | "unavailable" | "lost" | undefined>} undefined if it arrives. Never rejects.
 */
export async function absence(url) {
  if (url.startsWith("blob:")) return undefined;
  const first = suspects.get(url),
    age = first?.recoveries === connection.recoveries ? performance.now() - first.at : Infinity,
    failedAgain = age >= reloadDelay && age < retryDelay;
  try {
    const headers = { Range: `bytes=0-${failedAgain ? probeBytes : 0}` },
      response = await fetch(url, { cache: "no-store", headers, signal: AbortSignal.timeout(probeTimeout) }),
      { status } = response;
    await (failedAgain ? response.blob() : response.body?.cancel());
    if (status === 410) return "lost";
    if (status >= 500 || [401, 403, 404, 408, 429].includes(status)) return connection.offline ? "offline" : "unavailable";
    if (failedAgain && !connection.offline) return undefined;
    if (age >= retryDelay) suspects.set(url, { at: performance.now(), recoveries: connection.recoveries });
  } catch {
    suspects.delete(url);
  }
  return "offline";
}

/**
 * @param {() => void} retry Called once: when the page is online again, or else after a delay or when the window gets the focus.
 * @param {string} [why] From absence.
 */
export function retryLater(retry, why) {
  if (why === "offline" || connection.offline) {
    sleep(reloadDelay).then(online).then(retry);
    return;
  }
  const run = () => {
    clearTimeout(timer);
    removeEventListener("focus", run);
    retry();
  };
  const timer = setTimeout(run, retryDelay);
  addEventListener("focus", run);
}
