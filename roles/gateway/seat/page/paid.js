// Sends the participant's Comfy.org key with jobs that have paid nodes, and asks for it the first time.
// @ts-expect-error ComfyUI's frontend serves this module.
import { api } from "../../scripts/api.js";
// @ts-expect-error ComfyUI's frontend serves this module.
import { app } from "../../scripts/app.js";
// @ts-expect-error The panel serves the desk's module.
import { keyAdvice, noKeyMessage, removeKey, resumeHeld, saveKey, storedKey } from "./comfy-key.js";

/** @typedef {{state: string, paid?: boolean}} Job */

let user = "",
  account = "",
  mayBeCharged = false;

/**
 * Returns the panel's cards about a running paid job, and about one that failed.
 * @param {{user: string, account: string}} now
 * @param {Job[]} jobs
 */
export function paidCards(now, jobs) {
  ({ user, account } = now);
  const post = (/** @type {object} */ headers) => api.fetchApi("/workshop/queue/resume", { method: "POST", headers });
  resumeHeld(jobs, account, post, () => {}); // The list is read again while a job waits.
  const isRunning = jobs.some((job) => job.paid && job.state === "running"),
    dismiss = { words: "OK", press: () => void (mayBeCharged = false) },
    warning = "You may have been charged for it, and running it again may charge you again.";
  return [
    mayBeCharged && { key: "charged", urgent: true, lead: "A paid job didn't finish.", text: warning, buttons: [dismiss] },
    isRunning && { key: "paid", status: true, label: "Paid job", text: "A paid job is running. If you cancel it, you are still charged." },
  ].filter(Boolean);
}

/** @param {() => void} changed Called after a job has failed that may have been charged. ComfyUI's error doesn't say so. */
export function followCharges(changed) {
  const check = async (/** @type {string} */ id) => {
    const { failures } = await (await api.fetchApi("/workshop/failures")).json();
    if (!failures.some((/** @type {any} */ job) => job.prompt_id === id && job.may_be_charged)) return;
    mayBeCharged = true;
    changed();
  };
  for (const type of ["execution_error", "execution_interrupted"])
    api.addEventListener(type, (/** @type {CustomEvent} */ { detail }) => check(detail.prompt_id).catch(() => {})); // Film also says so.
}

/** @type {(reason: string) => Promise<string>} */
async function requireKey(reason) {
  if (!storedKey(account)) {
    const typed = await app.extensionManager.dialog.prompt({ title: "Comfy.org API key", message: `${reason} ${keyAdvice}` });
    if (!typed) throw new Error(noKeyMessage);
    saveKey(account, typed);
  }
  return storedKey(account);
}

export function sendKeyWhenRequired() {
  const { fetchApi } = api;
  /** @type {Map<string, string>} By prompt ID. */
  const sentKeys = new Map();
  api.fetchApi = async function (/** @type {string} */ route, /** @type {RequestInit} */ options) {
    if (route !== "/prompt" || options?.method !== "POST" || !user) return fetchApi.call(this, route, options);
    const send = (/** @type {object} */ headers) =>
      fetchApi.call(this, route, { ...options, headers: { ...options.headers, "Comfyume-User": user, ...headers } });
    const response = await send({});
    const { error } = response.status === 409 ? await response.clone().json() : { error: undefined };
    if (error?.type !== "comfy_key_required") return response;
    const key = await requireKey(error.message),
      queued = await send({ "Comfyume-Key": key });
    if (queued.ok) sentKeys.set((await queued.clone().json()).prompt_id, key);
    return queued;
  };
  api.addEventListener("execution_error", (/** @type {CustomEvent} */ { detail }) => {
    const isRejected = String(detail.exception_message).includes("Unauthorized: Please login first");
    if (isRejected && sentKeys.get(detail.prompt_id) === storedKey(account)) removeKey(); // The next run asks for another.
  });
}
