// Runs a lost take again.
import { confirmPrice } from "../form/estimate.js";
import { dialog, el, toast } from "./dom.js";
import { postOnce } from "./gate.js";

/**
 * Runs a take again. If it costs money, would be a copy, or can't be one, it asks first.
 * @param {any} take
 * @param {{anyway?: boolean, allow_repeat?: boolean}} [confirmed]
 * @returns {Promise<boolean>} False if the request failed.
 */
export async function runAgain(take, confirmed) {
  try {
    if (!confirmed && !(await confirmPrice([{ take: take.id }], "Retry"))) return true;
    await postOnce(`takes/${encodeURIComponent(take.id)}/again`, { allow_repeat: false, ...confirmed });
    toast("Job queued with the same settings.");
  } catch (error) {
    const { changed, repeats } = error.said ?? {};
    if (repeats) {
      const body = el("p", `These settings would only repeat ${repeats.label}.`);
      dialog({ title: "Retry?", body, yes: "Run anyway", do: () => runAgain(take, { ...confirmed, allow_repeat: true }) });
    } else if (changed) {
      const body = el(
        "ul.stack",
        changed.map((/** @type {string} */ text) => el("li", text)),
      );
      dialog({ title: error.message, body, yes: "Run anyway", do: () => runAgain(take, { ...confirmed, anyway: true }) });
    } else {
      toast(error.message, null, "bad");
      return false;
    }
  }
  return true;
}
