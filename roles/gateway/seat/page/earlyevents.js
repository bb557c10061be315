// Holds back the events of a job that starts before the page has read the reply to its POST /prompt.
// Since 1.61 the frontend drops such events, so a short or cached job would show no result.
// @ts-expect-error ComfyUI's frontend serves this module.
import { api } from "../../scripts/api.js";

const jobEvent = /^(execut|progress|b_preview|prompt_outputs_skipped)/;

/** Delays job events, in order, from the start of an unknown job until the requests in flight have been answered. */
export function holdEarlyEvents() {
  const { queuePrompt, dispatchCustomEvent } = api;
  let inFlight = 0;
  /** @type {Set<string | undefined>} The jobs that this page has queued, until they start. */
  const queued = new Set();
  /** @type {[string, any][]} */
  const held = [];

  /** @type {(type: string, detail: any) => boolean} */
  function dispatch(type, detail) {
    const waits = held.length > 0 ? jobEvent.test(type) : type === "execution_start" && !queued.delete(detail?.prompt_id) && inFlight > 0;
    if (!waits) return dispatchCustomEvent.call(api, type, detail);
    held.push([type, detail]);
    return true;
  }

  /** @param {string | undefined} id */
  function release(id) {
    inFlight--;
    queued.add(id);
    for (const event of held.splice(0)) dispatch(...event);
  }

  api.dispatchCustomEvent = dispatch;
  api.queuePrompt = async function (/** @type {unknown[]} */ ...args) {
    let reply;
    inFlight++;
    try {
      reply = await queuePrompt.apply(this, args);
      return reply;
    } finally {
      setTimeout(release, 0, reply?.prompt_id); // The frontend records the job once this function has returned.
    }
  };
}
