// Goes to ComfyUI without leaving a trail of tabs. Its page runs node packs' scripts, so it is isolated from this one,
// and neither can focus the other. They exchange messages instead, and a tab that ComfyUI opened closes to reveal it.
import { $, store, toast } from "./dom.js";
import { filmID, post } from "./gate.js";

const replyTimeout = 4000; // milliseconds
const openedKey = "workshop.openedByComfyUI";

/** @type {BroadcastChannel | undefined} Shared with the canvas's open.js. */
let channel;
let fallback = 0;

const home = () => new URL("../", location.href);

/** @type {(address: string) => boolean} */
const isComfyUI = (address) => address.replace(/[?#].*/, "") === home().href;

/** Identifies what this tab shows. */
const subject = () => `${location.pathname.replace(/cut$/, "film")} ${filmID() || "first"}`;

/** Closes this tab if ComfyUI opened it, unless it is uploading or saving. */
function closeIfIdle() {
  if (sessionStorage.getItem(openedKey) && dispatchEvent(new Event("beforeunload", { cancelable: true }))) close();
}

/** Makes this tab's film the one that gets takes from the canvas, which shows its destination even if this fails. */
const reopenFilm = () => filmID() && !document.body.hasAttribute("data-download-only") && post("films/open", {}).catch(() => {});

/** @param {string} address Opens in ComfyUI's tab if there is one, and otherwise in this tab. */
export async function openInComfyUI(address) {
  await reopenFilm();
  const to = channel && store.get(`canvas ${home().pathname}`);
  if (!to) return location.assign(address);
  clearTimeout(fallback);
  fallback = setTimeout(() => location.assign(address), replyTimeout); // The browser may have discarded that tab.
  channel.postMessage({ to, open: new URL(address, location.href).search, until: Date.now() + replyTimeout });
}

/** @param {MessageEvent} e */
function receive({ data }) {
  if (data.showing === subject() && !$("dialog[open]")) closeIfIdle();
  if (!data.opening || !fallback) return;
  clearTimeout(fallback);
  fallback = 0;
  closeIfIdle();
  for (const dialog of document.querySelectorAll("dialog")) dialog.close(); // The player would cover the message.
  toast("Opened in your ComfyUI tab. Switch to that tab to continue.");
}

export function followTabs() {
  if (origin === "null") return; // A viewer's page is sandboxed.
  channel = Object.assign(new BroadcastChannel(`workshop ${home().pathname}`), { onmessage: receive });
  if (history.length === 1 && isComfyUI(document.referrer)) {
    sessionStorage.setItem(openedKey, "1");
    channel.postMessage({ showing: subject() });
  }
  addEventListener("focus", reopenFilm);
  addEventListener("click", (e) => {
    const { href } = /** @type {HTMLElement} */ (e.target).closest?.("a") ?? {};
    if (!href || !isComfyUI(href) || e.defaultPrevented || e.ctrlKey || e.metaKey || e.shiftKey) return;
    e.preventDefault();
    openInComfyUI(href);
  });
}
