// Runs a take again, after a warning if it would be a copy or can't be one.
import { button, dialog, el, toast } from "./dom.js";
import { get, post } from "./gate.js";
import { repeatWarning, requestID } from "./take-form.js";

/**
 * Runs a take again. If it would be a copy, or can't be one, it asks first.
 * @param {any} take
 * @param {{anyway?: boolean, allow_repeat?: boolean}} [confirmed]
 * @returns {Promise<boolean>} False if the request failed.
 */
export async function runAgain(take, confirmed = {}) {
  try {
    await post(`takes/${encodeURIComponent(take.id)}/again`, { allow_repeat: false, ...confirmed });
    toast("Job queued with the same settings.");
  } catch (error) {
    const { changed, repeats } = error.said ?? {};
    if (repeats) await offerNewSeeds(take, error, () => runAgain(take, { ...confirmed, allow_repeat: true }));
    else if (changed) {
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

/**
 * @param {any} take
 * @param {any} refusal
 * @param {() => unknown} queueAnyway
 */
async function offerNewSeeds(take, refusal, queueAnyway) {
  const { seeded } = await get(`new?take=${encodeURIComponent(take.id)}`).catch(() => ({ seeded: true }));
  const warning = { title: "You already have this take", body: el("p", repeatWarning(refusal, seeded)) };
  if (!seeded) {
    dialog({ ...warning, yes: "Queue anyway", do: queueAnyway });
    return;
  }
  const body = { take: take.id, count: 1, new_seeds: true, request: requestID() };
  const box = dialog({
    ...warning,
    yes: "New seeds",
    also: [
      button("Queue anyway", {
        press: () => {
          box.close();
          queueAnyway();
        },
      }),
    ],
    do: () =>
      post("new", body).then(
        () => toast("Job queued with new seeds."),
        (error) => {
          toast(error.message, null, "bad");
          return false;
        },
      ),
  });
}
