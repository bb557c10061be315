// Starts export downloads. A browser shows a refused download only as "failed", so the page asks first and shows the reason.
import { button, dialog, el, icon, toast } from "./dom.js";
import { get, withFilm } from "./gate.js";
import { count } from "./words.js";

/** @type {Element | null} The message about the last refusal, which stays until it is closed. */
let refusal = null;

/**
 * Starts a download, or shows why the server would refuse it.
 * @param {string} href
 * @param {(answer: {uncleaned?: string[], missing?: string[]}) => boolean} [accept] Decides whether to go on, given the server's answer.
 * @returns {Promise<boolean>} Whether it started.
 */
async function download(href, accept = () => true) {
  refusal?.remove();
  const address = new URL(href, location.href);
  address.searchParams.set("check", "1");
  try {
    if (!accept(await get(address.href))) return false;
  } catch (error) {
    toast(/** @type {Error} */ (error).message, null, "bad");
    refusal = document.querySelector("#toasts > [data-tone=bad]:last-child");
    return false;
  }
  el("a", { href: withFilm(href), download: true }).click(); // not in the document, so startExport doesn't get this click
  toast("Preparing your ZIP. The download will start shortly.");
  return true;
}

/**
 * Handles a click on any link to the export ZIP, and ignores other clicks.
 * @param {MouseEvent} event
 * @returns {Promise<void>}
 */
export async function startExport(event) {
  const link = event.target instanceof Element && event.target.closest('a[download][href^="takes/home.zip"]');
  if (!(link instanceof HTMLAnchorElement)) return;
  event.preventDefault();
  await downloadTakes(link.href);
}

/** @param {string} href The address of a ZIP of takes. If files are missing, it asks first. */
export async function downloadTakes(href) {
  await download(href, ({ missing }) => {
    if (missing)
      dialog({
        title: "Some files are missing",
        body: el("p", missingWarning(missing)),
        yes: "Download the rest",
        do: () => download(href),
      });
    return !missing;
  });
}

const maxNamed = 10;

/** @type {(names: string[]) => string} */
const missingWarning = (names) =>
  `Not included: ${names.slice(0, maxNamed).join("; ")}${names.length > maxNamed ? ` and ${names.length - maxNamed} more` : ""}. See Missing files.txt in the ZIP.`;

/** @type {(names: string[]) => string} */
export const gapWarning = (names) =>
  `Your cut has ${names.length > 1 ? "gaps where these files are" : "a gap where this file is"} missing: ${[...new Set(names)].join("; ")}.`;

/** @type {(n: number) => string} */
export const updateWarning = (n) =>
  `Your cut is missing ${count(n, "update")} from Film. To include ${n > 1 ? "them" : "it"}, select Update cut on the Cut page first.`;

/** @type {(n: number) => string} */
export const joinWarning = (n) => `Your cut has ${count(n, "broken join")}, where the picture jumps. The Cut page shows how to fix that.`;

export const renderingAdvice = "Their full renders are already queued.";

const draftWarning =
  "Your cut has drafts, which have a lower resolution. Render them in full, or choose their full renders in the player, before you export.";

/** Opens the dialog that downloads the saved cut for an editor. */
export function exportForEditing() {
  const notes = el("input", { type: "checkbox" });
  const words = el("p"),
    warning = el("div.notice", { "data-tone": "bad", role: "status", hidden: true }, icon("alert"), words);
  const edl = el("p.quiet", { hidden: true }),
    footage = el("div.stack", { hidden: true });
  /** @type {(answer: {uncleaned?: string[], gaps?: string[], missing?: string[], not_in_edl?: string[], notes?: string[], updates?: object[], has_drafts?: boolean, rendering?: boolean, broken_joins?: number}) => string} Shows the gaps, and which clips keep their metadata. */
  const warn = (answer) => {
    const { uncleaned = [], gaps = [], missing = [], not_in_edl: notInEDL = [], notes: footageNotes = [], updates = [] } = answer;
    footage.hidden = !footageNotes.length;
    footage.replaceChildren(...footageNotes.map((note) => el("p.quiet", note)));
    edl.hidden = !notInEDL.length;
    edl.textContent = `The EDL can't carry ${new Intl.ListFormat("en").format(notInEDL)}. Import content.otio to keep them, and set any soundtrack level in your editor.`;
    words.textContent = [
      updates.length && updateWarning(updates.length),
      answer.has_drafts && (answer.rendering ? `Your cut has drafts, which have a lower resolution. ${renderingAdvice}` : draftWarning),
      answer.broken_joins && joinWarning(answer.broken_joins),
      gaps.length && gapWarning(gaps),
      missing.length && missingWarning(missing),
      uncleaned.length &&
        `Metadata can't be removed from: ${uncleaned.join("; ")}. Anyone who gets the ZIP may see an embedded workflow, API keys or a location.`,
    ]
      .filter(Boolean)
      .join(" ");
    warning.hidden = !words.textContent;
    return words.textContent;
  };
  const checked = get("cut/export.zip?check=1").then(warn, () => {}); // download reports a refusal
  dialog({
    title: "Export for editing",
    body: el(
      "div.stack",
      el("p", "Download your cut as one ZIP: its clips, an OpenTimelineIO timeline and an EDL, with comments as markers."),
      el("p.quiet", "The ZIP also has a Sources page, which shows your prompts and models to anyone you send it to."),
      edl,
      footage,
      warning,
      el(
        "label.choice",
        notes,
        "Include private notes",
        el("small", "Your notes on takes, and private comments, appear in the timelines."),
      ),
    ),
    yes: "Download ZIP",
    do: async (box) => {
      box.querySelector(".trouble").hidden = true; // the last refusal
      const seen = words.textContent; // a warning that is new needs another click
      await checked;
      return download(notes.checked ? "cut/export.zip?notes=1" : "cut/export.zip", (answer) => ["", seen].includes(warn(answer)));
    },
  });
}

/** @type {(press?: () => unknown) => HTMLElement} */
export const exportButton = (press = exportForEditing) =>
  button(el("span", "Export", el("span.long-label", " for editing")), { icon: "save", id: "export-cut", press });
