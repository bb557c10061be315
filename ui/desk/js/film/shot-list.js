// Pasting a shot list.
import { $, act, dialog, el, toast } from "../parts/dom.js";
import { post } from "../parts/gate.js";
import { reopenIfRefused } from "../parts/pending-edits.js";
import { count } from "../parts/words.js";
import { markdownOf } from "./clipboard.js";
import { ListPreview, maxRequestBytes } from "./list-preview.js";
import { insertShots } from "./shot-actions.js";
import { editFilm } from "./state.js";

/** @typedef {import("./state.js").Shot} Shot */

const previewDelay = 250; // milliseconds
const maxListBytes = 100_000; // kept as a draft

/** @type {(file: Blob) => Promise<string>} The server decodes a file that isn't UTF-8. */
async function readFile(file) {
  const text = await file.text();
  if (!text.includes("\ufffd") && !text.includes("\0")) return text;
  const bytes = Array.from(new Uint8Array(await file.arrayBuffer()), (byte) => String.fromCharCode(byte));
  return (await post("film/list", { file: btoa(bytes.join("")) })).text;
}

/** @param {ClipboardEvent} e */
function pasteAsMarkdown(e) {
  if (/^.*(set aside|title from prompt)/i.test(e.clipboardData.getData("text/plain"))) return; // The line breaks in Shots.csv matter.
  let text = "";
  try {
    text = markdownOf(e.clipboardData.getData("text/html"));
  } catch {
    toast("Pasted as plain text, because the formatting is too complex. Check the preview, or copy fewer shots.", null, "bad");
  }
  if (!text) return;
  e.preventDefault();
  const field = /** @type {HTMLTextAreaElement} */ (e.target),
    before = field.value;
  field.setRangeText(text, field.selectionStart, field.selectionEnd, "end"); // insertText would lay out the page for each line.
  field.dispatchEvent(new Event("input"));
  const after = field.value;
  // The browser's own undo doesn't cover setRangeText.
  field.onkeydown = (key) => {
    if (key.key !== "z" || !(key.ctrlKey || key.metaKey) || key.shiftKey || field.value !== after) return;
    key.preventDefault();
    field.value = before;
    field.dispatchEvent(new Event("input"));
  };
}

/** @param {string[]} ids */
async function removeShots(ids) {
  const hide = (/** @type {any} */ film) => (film.shots = film.shots.filter((/** @type {Shot} */ { id }) => !ids.includes(id)));
  const { shots } = await editFilm("film/shots", { remove: ids }, hide),
    kept = shots.filter((/** @type {Shot} */ { id }) => ids.includes(id)).length;
  toast(`Removed ${count(ids.length - kept, "shot")}.${kept ? ` Kept ${kept} with takes or jobs.` : ""}`);
}

/**
 * @param {import("./drafts.js").Drafts} drafts
 * @param {(ids: string[]) => void} added
 */
export function addShots(drafts, added) {
  let timer = 0;
  const preview = new ListPreview(() => {
    const n = preview.shots.length;
    $("[data-yes]", box).textContent = n ? `Add ${count(n, "shot")}` : "Add shots";
  });
  const show = () => preview.show(field.value);
  const field = el(
    "textarea",
    {
      name: "shots",
      rows: 5,
      autofocus: true,
      placeholder: "The harbour: Boats at their moorings, early light.\nThe keeper locks the door and walks away.",
      onpaste: pasteAsMarkdown,
      oninput: () => {
        keepList();
        clearTimeout(timer);
        timer = setTimeout(show, previewDelay);
      },
    },
    drafts.get("shot list")?.prompt ?? "",
  );
  const openFile = async () => {
    try {
      if (file.files.length) field.value = await readFile(file.files[0].slice(0, maxRequestBytes));
    } catch (error) {
      toast(error.message, null, "bad");
    }
    show();
  };
  const file = el("input", { type: "file", accept: ".csv,.tsv,.txt,.md,.json", onchange: openFile });
  const keepList = () => drafts.set("shot list", { prompt: field.value.slice(0, maxListBytes) });
  const save = async () => {
    let hasMovedOn = false;
    for (const type of ["pointerdown", "input"]) addEventListener(type, () => (hasMovedOn = true), { once: true });
    drafts.set("shot list", undefined);
    const film = await insertShots(preview.shots).catch((error) => {
      keepList();
      throw error;
    });
    toast(`Added ${count(film.added.length, "shot")}.`, () => {
      keepList();
      act(removeShots(film.added));
    });
    if (!hasMovedOn) added(film.added); // Otherwise it would take the prompt bar away from another shot.
  };
  const box = dialog({
    title: "Add shots",
    yes: "Add shots",
    body: [
      el("label", "Paste a list, an outline or a table", field),
      el("p.quiet.small", "Paste up to 100 shots. Each take's length comes from the prompt bar, not from the list. Nothing is queued yet."),
      el("label", "Or open a file, such as Shots.csv from Download all", file),
      preview.node,
    ],
    do: async () => {
      await show();
      if (!preview.problem) return reopenIfRefused(box, save());
      toast(preview.problem, null, "bad");
      return false;
    },
  });
  box.classList.add("new-take");
  box.addEventListener("keydown", (e) => e.key === "Enter" && (e.ctrlKey || e.metaKey) && $("[data-yes]", box).click());
  show();
}
