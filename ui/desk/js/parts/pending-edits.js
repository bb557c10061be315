// The list of pending edits. A page draws them over the server's state, and they are sent in order whenever it is online.
// Nothing that spends GPU time or changes who can see a take belongs here, because it would be sent later without a click.
import { connection, onConnection, sleep, throughDropouts } from "./connection.js";
import { toast } from "./dom.js";
import { newRequestID, post } from "./gate.js";

/**
 * @typedef {object} Edit
 * @property {[string, object][]} requests Routes and bodies. A refusal stops the rest.
 * @property {(view: any, reply?: any) => void} [apply] Shows the edit in a copy of the server's state, which may have it already.
 * @property {string} [field] Names a text field. Its edit waits for a pause in typing, and replaces an earlier one that is waiting.
 * @property {string} [text] What was typed.
 * @property {string} [problem] Why the server can't take it yet.
 * @property {boolean} [abandoned] The user has stopped waiting for that.
 * @property {any} [reply] Set once the server has confirmed the edit.
 * @property {(outcome: Promise<any> | undefined) => void} [settle]
 */

const typingPause = 500,
  retryPause = 3000,
  replyTimeout = 60_000; // milliseconds

/** @type {Set<Edit>} Oldest first. A confirmed edit stays until the page has read a state that includes it. */
export const edits = new Set();
/** @type {Set<() => void>} */
const listeners = new Set();
/** @type {Edit | undefined} */
let sending;
/** @type {Edit | undefined} */
let typing;
let timer = 0;

/** @type {(listener: () => void) => unknown} */
export const onEdits = (listener) => listeners.add(listener);

const notify = () => listeners.forEach((listener) => listener());

export const unsentEdits = () => [...edits].filter((edit) => !edit.reply);

/**
 * @param {Edit} edit
 * @returns {Promise<any>} The last reply, after any dropouts. It rejects if the server refuses the edit.
 */
export function addEdit(edit) {
  const replaced = edit.field && unsentEdits().find((other) => other.field === edit.field && other !== sending),
    outcome = new Promise((resolve) => (edit.settle = resolve));
  if (edits.delete(replaced)) replaced.settle(undefined);
  edits.add(edit);
  typing = edit.field ? edit : undefined;
  clearTimeout(timer);
  if (typing) timer = setTimeout(flushEdits, typingPause);
  sendNext();
  if (!replaced) notify(); // A field shows its own text.
  return outcome;
}

/** @type {(route: string, body: object, apply?: Edit["apply"]) => Promise<any>} addEdit with one request. */
export const saveEdit = (route, body, apply) => addEdit({ requests: [[route, body]], apply });

export const isStalled = () => connection.offline || Boolean(sending?.problem);

/** @returns {Promise<void>} Resolves once all edits are saved or refused, or can't be sent now. */
export function flushEdits() {
  typing = undefined;
  sendNext();
  return new Promise((resume) => {
    const check = () => (isStalled() || !unsentEdits().length) && listeners.delete(check) && resume();
    listeners.add(check);
    check();
  });
}
onConnection(() => sending && notify());

async function sendNext() {
  const [edit] = unsentEdits();
  if (sending || !edit || edit === typing) return;
  sending = edit;
  const outcome = send(edit);
  edit.reply = await outcome.catch(() => undefined);
  if (!edit.reply || !edit.apply) edits.delete(edit);
  edit.settle(outcome);
  sending = undefined;
  sendNext();
  notify();
}

/** @param {Edit} edit */
async function send(edit) {
  const id = newRequestID(),
    replies = [];
  const postNext = () =>
    post(...edit.requests[replies.length], id, { signal: AbortSignal.timeout(replyTimeout), keepalive: Boolean(edit.field) });
  while (replies.length < edit.requests.length) {
    try {
      replies.push(await throughDropouts(postNext));
    } catch (error) {
      if (error.status !== 503) throw error;
      edit.problem = error.message;
      notify();
      await sleep(retryPause);
      if (edit.abandoned) throw error;
    }
  }
  return replies.at(-1);
}

/**
 * Lets a dialog close without waiting for its edit. After a refusal it returns, with its text and the reason.
 * @param {HTMLDialogElement} box
 * @param {Promise<unknown>} saved
 */
export async function reopenIfRefused(box, saved) {
  const closed = box.open && new Promise((resume) => box.addEventListener("close", resume, { once: true }));
  saved.catch(async (error) => {
    await closed;
    document.body.append(box);
    box.showModal();
    toast(error.message, null, "bad");
  });
}

addEventListener("beforeunload", (event) => {
  flushEdits();
  if (unsentEdits().length) event.preventDefault();
});

// A link waits for the edits that are on their way, so that leaving only asks when they can't be sent.
addEventListener(
  "click",
  (event) => {
    const link = /** @type {HTMLElement} */ (event.target).closest?.("a");
    if (!link || link.target || !event.isTrusted || event.ctrlKey || event.metaKey || event.shiftKey) return;
    if (isStalled() || !unsentEdits().length) return;
    event.preventDefault();
    event.stopImmediatePropagation();
    flushEdits().then(() => link.click());
  },
  true,
);
