// Connects the inbox to the desk's pages, and adds what the course, the queue and the storage limit say.
import { calendarDay, clockWithZone, isoDate, textWithZone, zoneNote } from "../../../assets/js/zone.js";
import { connection, onConnection } from "./connection.js";
import { get, listen, monitorServer, post } from "./gate.js";
import { Inbox } from "./inbox.js";
import { ClassMessages } from "./messages.js";
import { onEdits, unsentEdits } from "./pending-edits.js";
import { icon, shot, store } from "./dom.js";
import { clock, size } from "./words.js";

/** @typedef {import("./inbox.js").Item} Item */
/** @typedef {{queue?: {gpu: boolean, stopped?: string, paid_worker?: boolean, class_ended?: boolean, next_class?: string, jobs?: {paid_only?: boolean}[]}, storage?: {used: number, limit?: number}, offline?: boolean}} Conditions */

const nearlyFull = 0.9;
const briefDrop = 5000; // milliseconds; a socket that reconnects sooner, as after sleep, isn't reported
const afterChange = 1000,
  whileBlocked = 30_000; // milliseconds until the queue is checked

/** @type {Conditions} */
const conditions = {};
/** @type {import("./messages.js").ClassState | null} */
let state = null;

/** @type {import("../../../assets/js/watchdog.js").ServerMonitor | undefined} */
let monitor;

const inbox = new Inbox(clock, draw, icon("inbox"));
const messages = new ClassMessages({
  request: (path, body) => (body === undefined ? get(`..${path}`) : post(`..${path}`, body)),
  changed: draw,
  clock: clockWithZone,
  withZone: textWithZone, // A message takes the slot from the note about the time zone.
  openHandout: ({ path }) => ({ href: shot(path.replace(/^workflows\//, "").replace(/\.json$/, "")) }),
  openPage: (href) => ({ href }),
});

/** @type {WeakSet<EventTarget>} The fields that were typed in. The others show text that is already saved. */
const typedIn = new WeakSet();

/** @type {(within?: string) => string[]} The text typed in this page's fields, or in those that match a selector, and the unsent prompts and edits. */
function unsentTexts(within = "") {
  const fields = /** @type {NodeListOf<HTMLInputElement>} */ (
    document.querySelectorAll(`${within} :is(textarea, input[type=text], input:not([type]))`)
  );
  const typed = [...fields].map((field) => typedIn.has(field) && field.value);
  const { owner, entries = [] } = store.get("drafts", {});
  const drafts =
    owner === state?.user ? entries.flatMap((/** @type {any} */ [, draft]) => draft.prompts ?? (!draft.sent && draft.prompt)) : [];
  return [...new Set([...typed, ...drafts, ...unsentEdits().map((edit) => edit.text)].filter(Boolean))];
}

/** @returns {string[]} What signing out would discard. A field outside a dialog keeps its text after saving it. */
export function unsavedWork() {
  const isBusy = !dispatchEvent(new Event("beforeunload", { cancelable: true }));
  const texts = unsentTexts("dialog[open]").map((text) => `Unsent text: ${text.replace(/^(.{60}).+/su, "$1…")}`);
  return isBusy ? [`${document.title}: still uploading or saving`, ...texts] : texts;
}

const textFile = () => new File([unsentTexts().join("\n\n")], "Unsent text.txt", { type: "text/plain" });

/** @returns {Item[]} */
function conditionItems() {
  if (monitor?.down) return monitor.items("Download my text", unsentTexts().length > 0 && textFile);
  const { queue, storage, offline } = conditions,
    stillWorks = "You can still edit, save and queue jobs.";
  /** @type {Item[]} */
  const items = [];
  const [unsent] = unsentEdits();
  if (connection.signedOut)
    items.push({
      key: "offline",
      urgent: true,
      blocking: true,
      label: "Signed out",
      lead: `Sign in as ${connection.user} to save your changes.`,
      text: "Keep this tab open.",
      buttons: [{ words: "Sign in", href: "/login", target: "_blank" }],
    });
  else if (offline || connection.offline)
    items.push({
      key: "offline",
      urgent: true,
      blocking: true,
      label: "Offline",
      lead: "Connection lost.",
      text: `Reconnecting… ${unsent ? "Keep this tab open, and your changes will be saved." : "Your jobs aren't affected."}`,
    });
  else if (unsent?.problem)
    items.push({
      key: "offline",
      urgent: true,
      blocking: true,
      label: "Not saved",
      lead: "Still trying to save.",
      text: unsent.problem,
      buttons: [{ words: "Skip this change", press: () => (unsent.abandoned = true) }],
    });
  if (state?.course?.read_only) return items;
  const needsGPU = queue && (!queue.paid_worker || queue.class_ended || queue.jobs.some((job) => !job.paid_only));
  if (needsGPU && queue.stopped) {
    items.push({
      key: "stopped",
      blocking: true,
      label: "Jobs stopped",
      lead: "Jobs can't start right now:",
      text: `${queue.stopped}. ${stillWorks} Your jobs keep their position in the queue.`,
    });
  } else if (needsGPU && !queue.gpu) {
    items.push({
      key: "gpu",
      blocking: true,
      label: queue.class_ended ? "Class ended" : "No GPU online",
      lead: queue.class_ended ? "Class has ended." : "No GPU is online.",
      text: queue.class_ended
        ? (queue.next_class ?? "Jobs that need a GPU will wait.")
        : `${stillWorks} Your jobs will start when a GPU comes online.`,
    });
  } else if (queue?.class_ended)
    items.push({ key: "gpu", blocking: true, label: "Class ended", lead: "Class has ended.", text: queue.next_class ?? "" });
  if (storage?.limit && storage.used > nearlyFull * storage.limit) {
    const isFull = storage.used >= storage.limit;
    items.push({
      key: "storage",
      blocking: true,
      label: isFull ? "Storage full" : "Storage low",
      lead: isFull ? "Your storage is full:" : "Your storage is almost full:",
      text: `${size(storage.used)} of ${size(storage.limit)}.`,
      buttons: [{ words: "Free up space", href: "files" }],
    });
  }
  return items;
}

/** @returns {Item[]} The course's title and time zone, which have the slot when nothing else needs it, and the course's end. */
function courseItems() {
  const { title, read_only: hasEnded, last_day: lastDay } = state?.course ?? {},
    zone = zoneNote() && `Times are in ${zoneNote()}.`;
  const about = title || zone ? [{ key: "course", at: 0, status: true, lead: title, text: zone }] : [];
  if (!hasEnded) return about;
  const until = lastDay < isoDate(Date.now()) ? "now: it may be archived at any time" : `by ${calendarDay(lastDay)}`;
  const ended = {
    key: "ended",
    urgent: true,
    blocking: true,
    lead: "Course ended.",
    text: `Download your work ${until}. You can't run jobs, upload or make changes.`,
    buttons: [{ words: "Download all my work", href: "takes/home.zip", download: "" }],
  };
  return [ended, ...about];
}

/** @type {Item[]} */
let filmItems = [];

/** @param {string} [text] Why the open film can't be edited. */
export function showFilmNotice(text) {
  filmItems = text ? [{ key: "film", urgent: true, blocking: true, text }] : [];
  draw();
}

/** @type {(name: string) => Item} A viewer gets this instead of the participant's messages, which only they can answer. */
const viewerItem = (name) => ({
  key: "viewer",
  status: true,
  text: `Viewing ${name}'s workspace (read-only).`,
  buttons: [{ words: "View ComfyUI", href: "../" }],
});

function draw() {
  if (state && origin === "null") inbox.show([viewerItem(state.name)]);
  else if (state || monitor?.down) inbox.show([...messages.items(), ...conditionItems(), ...filmItems, ...courseItems()]);
}

/** @param {import("./messages.js").ClassState} next */
export function showMessages(next) {
  state = next;
  messages.update(next);
  draw();
}

/** @param {Conditions} known */
export function showConditions(known) {
  Object.assign(conditions, known);
  draw();
}

/**
 * Returns the inbox's element: the header's message slot and its Inbox button.
 * @param {boolean} checkQueue False for a page that loads the queue itself and calls showConditions.
 * @returns {HTMLElement}
 */
export function startInbox(checkQueue) {
  let timer = 0;
  const check = async () => {
    timer = 0;
    if (document.hidden) return;
    const queue = await get("queue").catch(() => conditions.queue);
    showConditions({ queue });
    if (!timer && (queue?.stopped || queue?.class_ended || !queue?.gpu)) timer = setTimeout(check, whileBlocked);
  };
  const checkSoon = () => {
    clearTimeout(timer);
    if (checkQueue) timer = setTimeout(check, afterChange);
  };
  let dropped = 0;
  onConnection(() => {
    if (!connection.offline) for (const error of inbox.node.querySelectorAll(".inbox-error")) error.textContent = "";
    draw();
  });
  onEdits(draw);
  addEventListener("input", (event) => typedIn.add(event.target) && monitor?.down && draw());
  monitor = monitorServer(() => {
    document.body.toggleAttribute("data-outage", monitor?.down);
    draw();
  });
  listen(
    (/** @type {string} */ type) => ["workshop", "status"].includes(type) && checkSoon(),
    (/** @type {boolean} */ open) => {
      if (open) {
        clearTimeout(dropped);
        dropped = 0;
        showConditions({ offline: false });
      } else dropped ||= setTimeout(() => showConditions({ offline: true }), briefDrop);
    },
    false,
  );
  document.addEventListener("visibilitychange", checkSoon);
  return inbox.node;
}
