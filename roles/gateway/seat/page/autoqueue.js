// Stops Run (Instant) and Run (On Change) when they only repeat themselves, when one of their jobs is cancelled, or
// when nobody is using the page. They would otherwise keep rented GPUs running. A press of Run is never refused.
// @ts-expect-error ComfyUI's frontend serves this module.
import { api } from "../../scripts/api.js";
// @ts-expect-error ComfyUI's frontend serves this module.
import { app } from "../../scripts/app.js";

const maxIdleMinutes = 5;
const reactionTime = 1000; // milliseconds
const reasons = {
  repeat: "It was only repeating the same result.",
  cancelled: "One of its jobs was cancelled.",
  idle: `This page wasn't used for ${maxIdleMinutes} minutes, and GPU time costs money.`,
};

/** What each automatic mode becomes when it is stopped. Older frontends have "instant". */
const stoppedModes = new Map([
  ["instant-running", "instant-idle"],
  ["instant", "disabled"],
  ["change", "disabled"],
]);

let lastInput = Date.now(),
  lastQueued = 0,
  lastPrompt = "",
  changed = () => {};
/** @type {Set<string>} The jobs of this automatic run that aren't known to have succeeded. */
const unfinished = new Set();
/** @type {{reason: string, mode: string} | undefined} */
let stopped;

/** @type {() => {mode: string, batchCount: number} | undefined} */
const settings = () => app.extensionManager?.queueSettings;
const isRunning = () => stoppedModes.has(settings()?.mode);

/** @param {string} reason */
function stop(reason) {
  const { mode } = settings();
  if (isRunning() || !stopped) stopped = { reason, mode };
  settings().mode = stoppedModes.get(mode) ?? mode;
  unfinished.clear();
  lastPrompt = "";
  queueMicrotask(changed); // The panel may be drawing its cards.
}

/** @returns {boolean} Whether a repeat that the server has just reported came from automatic queueing, which then stops. */
export function stopAtRepeat() {
  if (isRunning()) stop(reasons.repeat);
  return stopped?.reason === reasons.repeat;
}

/** @returns {Promise<boolean>} A waiting job is cancelled without an event, and leaves no history. */
async function wasCancelled() {
  const isCancelled = async (/** @type {string} */ id) => {
    const response = await api.fetchApi(`/jobs/${id}`),
      { status } = await response.json();
    if (["completed", "failed"].includes(status)) unfinished.delete(id);
    return response.status === 404 || status === "cancelled";
  };
  return (await Promise.all([...unfinished].map((id) => isCancelled(id).catch(() => false)))).includes(true);
}

/** @type {(options?: {intent?: {trigger_source?: string}}) => boolean} Older frontends don't say what started a run. */
const isAutomatic = (options) =>
  options ? options.intent?.trigger_source === "auto_queue" : isRunning() && Date.now() - lastInput > reactionTime;

/** @param {() => void} redraw Called when the card has changed. */
export function limitAutoQueue(redraw) {
  changed = redraw;
  for (const type of ["pointerdown", "pointerup", "keydown", "wheel"])
    addEventListener(type, (event) => event.isTrusted && (lastInput = Date.now()), { capture: true, passive: true });
  api.addEventListener("execution_success", (/** @type {CustomEvent} */ { detail }) => unfinished.delete(detail.prompt_id));
  api.addEventListener("status", async (/** @type {CustomEvent} */ { detail }) => {
    if (detail?.exec_info?.queue_remaining === 0 && isRunning() && (await wasCancelled())) stop(reasons.cancelled);
  });

  const run = app.queuePrompt;
  app.queuePrompt = async function (/** @type {number} */ number, /** @type {number} */ batchCount, /** @type {any[]} */ ...rest) {
    if (isAutomatic(rest[0])) {
      const reason = Date.now() - lastInput > maxIdleMinutes * 60_000 ? reasons.idle : (await wasCancelled()) && reasons.cancelled;
      if (reason) {
        stop(reason);
        return false;
      }
      if (lastInput < lastQueued) batchCount = 1; // A whole batch would run long after the page was left.
    } else if (!isRunning()) unfinished.clear();
    lastQueued = Date.now();
    stopped = undefined;
    return run.call(this, number, batchCount, ...rest);
  };

  const send = api.queuePrompt;
  api.queuePrompt = async function (/** @type {number} */ number, /** @type {any} */ data, /** @type {any[]} */ ...rest) {
    const reply = await send.call(this, number, data, ...rest),
      prompt = isRunning() ? JSON.stringify([data.output, rest]) : "";
    if (prompt) unfinished.add(reply.prompt_id);
    if (prompt && prompt === lastPrompt) stop(reasons.repeat);
    else lastPrompt = prompt;
    return reply;
  };
}

/** @returns {object[]} The panel's card about why automatic queueing stopped. */
export function autoQueue() {
  if (!stopped || isRunning()) return [];
  const { reason, mode } = stopped;
  const restart = () => {
    settings().mode = mode;
    void app.queuePrompt(0, settings().batchCount);
  };
  const buttons = [
    { words: "Start again", press: restart },
    { words: "OK", press: () => void (stopped = undefined) },
  ];
  return [{ key: `auto ${mode}`, urgent: true, lead: "Automatic queueing stopped.", text: reason, buttons }];
}
