// Starts export downloads. A browser shows a refused download only as "failed", so the page asks first and shows the reason.
import { el, toast } from "./dom.js";
import { get } from "./gate.js";

/** @type {Element | null} The message about the last refusal, which stays until it is closed. */
let refusal = null;

/**
 * Handles a click on any link to the export ZIP, and ignores other clicks.
 * @param {MouseEvent} event
 * @returns {Promise<void>}
 */
export async function startExport(event) {
  const link = event.target instanceof Element && event.target.closest('a[download][href^="takes/home.zip"]');
  if (!(link instanceof HTMLAnchorElement)) return;
  event.preventDefault();
  refusal?.remove();
  const address = new URL(link.href);
  address.searchParams.set("check", "1");
  try {
    await get(address.href);
  } catch (error) {
    toast(/** @type {Error} */ (error).message, null, "bad");
    refusal = document.querySelector("#toasts > [data-tone=bad]:last-child");
    return;
  }
  el("a", { href: link.href, download: true }).click(); // not in the document, so this click doesn't come back here
  toast("Preparing your ZIP. The download will start shortly.");
}
