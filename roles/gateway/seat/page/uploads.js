// Lets the canvas's uploads take as long as they need, and says why one failed. The stock frontend gives up after
// one or two minutes, and shows only a status code. Any request that is refused for lack of storage gets a link to My files.
// @ts-expect-error ComfyUI's frontend serves this module.
import { api } from "../../scripts/api.js";

const noticeDelay = 3000; // milliseconds
const filesAddress = / (?:at |on the My files page \()\/[^\s/]+\/workshop\/files\)?/g;

/** @type {Set<File>} Uploads that have taken long enough to mention. */
const slow = new Set();
/** @type {{name: string, reason: string} | undefined} */
let failure;
let lacksStorage = false;

/** @type {(response: Response) => Promise<string>} */
async function refusal(response) {
  const said = await response
    .clone()
    .json()
    .catch(() => undefined);
  return said?.error?.message?.replace(filesAddress, " in My files") ?? `The server refused it (HTTP ${response.status}).`;
}

/**
 * A browser that is still sending never sees a refusal, only a closed connection. The resumable route gives the reason.
 * @param {File} file
 * @returns {Promise<string>}
 */
async function explainDisconnection({ name, size }) {
  const post = (/** @type {string} */ route, /** @type {object} */ body) =>
    api.fetchApi(`/workshop/uploads${route}`, {
      method: "POST",
      headers: { "Content-Type": "application/json" },
      body: JSON.stringify(body),
    });
  try {
    const response = await post("", { name, size, mark: "check" });
    if (!response.ok) return await refusal(response);
    await post(`/${(await response.json()).id}/cancel`, {});
  } catch {
    // The connection is still down.
  }
  return "The connection was lost. Use the Uploads page, which resumes automatically.";
}

/** @type {(signal?: AbortSignal) => AbortSignal | undefined} Cancels with a signal, unless that only timed out, as a template's sample does. */
function ignoringTimeout(signal) {
  if (!signal || signal.aborted) return signal;
  const cancel = new AbortController();
  signal.addEventListener("abort", () => signal.reason?.name === "TimeoutError" || cancel.abort(signal.reason));
  return cancel.signal;
}

/** @param {() => void} changed Called when the cards have changed. */
export function followUploads(changed) {
  const { fetchApi } = api;
  /** @type {(response: Response) => Promise<Response>} The frontend shows a refusal as plain text, so the panel has the link. */
  const offerMyFiles = async (response) => {
    if (![429, 507].includes(response.status)) return response;
    const body = await response.clone().text();
    if (!body.match(filesAddress)) return response;
    lacksStorage = true;
    changed();
    return new Response(body.replace(filesAddress, " in My files"), response);
  };
  api.fetchApi = async function (/** @type {string} */ route, /** @type {RequestInit} */ options) {
    const form = options?.body,
      file = form instanceof FormData && [...form.values()].find((value) => value instanceof File);
    if (!file) return offerMyFiles(await fetchApi.call(this, route, options));
    const withoutDeadline = { ...options, signal: ignoringTimeout(options.signal), timeoutMs: /** @type {null} */ (null) };
    if (!/^(\/api)?\/upload\/(image|mask)$/.test(route)) return offerMyFiles(await fetchApi.call(this, route, withoutDeadline));
    if (form.get("type") === "temp") form.set("workshop_reuse", "true");
    if (failure?.name === file.name) failure = undefined;
    const timer = setTimeout(() => {
      slow.add(file);
      changed();
    }, noticeDelay);
    try {
      const response = await fetchApi.call(this, route, withoutDeadline);
      if (response.ok) return response;
      failure = { name: file.name, reason: await refusal(response) };
      return Object.defineProperty(response, "statusText", { value: failure.reason }); // It would call a full quota "Too Many Requests".
    } catch (error) {
      if (!withoutDeadline.signal?.aborted) failure = { name: file.name, reason: await explainDisconnection(file) };
      throw error;
    } finally {
      clearTimeout(timer);
      slow.delete(file);
      changed();
    }
  };
}

/** @returns {object[]} The panel's cards about slow and failed uploads. */
export function uploads() {
  const names = [...slow].map(({ name }) => name).join(", ");
  const myFiles = { words: "Open My files", href: "workshop/files", target: "_blank" };
  const buttons = [
    ...(failure?.reason.includes("My files") ? [myFiles] : []),
    { words: "Open Uploads", press: () => void open("workshop/uploads", "_blank") },
    { words: "OK", press: () => void (failure = undefined) },
  ];
  return [
    failure && { key: "upload failed", urgent: true, lead: `${failure.name} wasn't uploaded.`, text: failure.reason, buttons },
    lacksStorage && {
      key: "storage",
      urgent: true,
      text: "Not enough storage.",
      buttons: [myFiles, { words: "OK", press: () => void (lacksStorage = false) }],
    },
    names && { key: "uploading", status: true, label: "Uploading", text: `Uploading ${names}… Keep this page open.` },
  ].filter(Boolean);
}
