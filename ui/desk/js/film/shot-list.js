// Pasting a shot list, and queueing a take for several shots.
import { $, act, dialog, el, toast } from "../parts/dom.js";
import { post } from "../parts/gate.js";
import { inputOf } from "../form/input-picker.js";
import { reopenIfRefused } from "../parts/pending-edits.js";
import { count } from "../parts/words.js";
import { markdownOf } from "./clipboard.js";
import { ListPreview, maxRequestBytes } from "./list-preview.js";
import { insertShots } from "./shot-actions.js";
import { editFilm, isStill, isUnsaved, queueJobs, refresh, state } from "./state.js";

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

/** @param {string[]} ids */
async function cancelJobs(ids) {
  const { cancelled } = await post("../jobs/cancel", { job_ids: ids });
  toast(cancelled ? "Cancelled the takes that hadn't finished." : "These takes have already finished or been cancelled.");
  await refresh();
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

/** @type {(shot: Shot | undefined) => any} The still that a shot's video starts from: its chosen one, or else its newest. */
export const stillOf = (shot) => [shot?.chosen, ...(shot?.takes ?? [])].find((take) => take && isStill(take) && take.mark !== "reject");

/**
 * Queues one take for each of several shots, with their own prompts and stills and the prompt bar's other settings.
 * @param {import("../form/take-form.js").TakeForm} form
 * @param {string} summary Those settings.
 * @param {(shot: Shot) => string | undefined} draftOf The prompt that was last typed for a shot.
 * @param {(shot: Shot) => Promise<string>} promptOf
 */
export function queueShots(form, summary, draftOf, promptOf) {
  const { startImage } = form,
    [promptControl] = form.prompts,
    estimate = el("p.estimate", { role: "status" });
  const shots = state.shots.filter((shot) => shot.number && !isUnsaved(shot.id));
  const lacksTake = (/** @type {Shot} */ shot) => !shot.jobs.length && (startImage ? shot.takes.every(isStill) : !shot.takes.length);
  const rows = shots.map((shot) => {
    const lacks =
      promptControl && !(draftOf(shot) || shot.prompt) ? "No prompt" : startImage && !stillOf(shot) ? "No still to start from" : "";
    const box = el("input", { type: "checkbox", checked: !lacks && lacksTake(shot), disabled: Boolean(lacks) });
    return {
      shot,
      box,
      node: el(
        "li",
        el(
          "label",
          box,
          el("b.cut", `${shot.number}. ${shot.title}`),
          el("span.quiet.small", lacks || (shot.takes.length ? count(shot.takes.length, "take") : "")),
        ),
        promptControl && el("p.cut.quiet.small", draftOf(shot) || shot.prompt),
      ),
    };
  });
  /** @type {string[]} The IDs of the jobs that this dialog has queued. */
  const jobs = [];
  const offerUndo = () => jobs.length && toast(`Queued ${count(jobs.length, "take")}.`, () => act(cancelJobs(jobs)));
  const checked = () => rows.filter(({ box }) => box.checked && !box.disabled);
  const update = () => {
    const n = checked().length;
    estimate.replaceChildren(...(n ? form.estimate(n) : []), (n && form.form.estimate.note) || "");
    Object.assign($("[data-yes]", view), { textContent: n ? `Queue ${count(n, "take")}` : "Queue", disabled: !n });
  };
  /** @type {(shot: Shot, request: any) => Promise<void>} */
  const queue = async (shot, request) => {
    /** @type {any[][]} */
    const own = [
      [promptControl, promptControl && (draftOf(shot) || (await promptOf(shot)))],
      [startImage, startImage && (await startImage.fileOf(inputOf(stillOf(shot)))).value],
    ];
    const values = own.filter(([control]) => control).map(([{ field }, value]) => ({ node: field.node, widget: field.widget, value }));
    jobs.push(...(await queueJobs({ ...request, values: [...request.values, ...values], count: 1, shot: { id: shot.id } })));
  };
  const view = dialog({
    title: "Queue several shots",
    yes: "Queue",
    also: [estimate],
    body: [
      el(
        "p",
        `Each shot gets one take from its own prompt${startImage ? " and still" : ""}, with the prompt bar's settings: `,
        el("b", summary),
        ".",
      ),
      el(
        "ul.people-choices",
        { onchange: update },
        rows.map((row) => row.node),
      ),
    ],
    do: async () => {
      const wanted = checked();
      let queued = 0;
      try {
        const request = await form.request({ new_seeds: true }, startImage);
        for (const { shot, box } of request ? wanted : []) {
          if (!view.open) break;
          await queue(shot, request);
          box.disabled = true;
          $("span", box.parentElement).textContent = "Queued";
          estimate.replaceChildren(`Queued ${++queued} of ${wanted.length}…`);
        }
        if (!view.open) offerUndo(); // It was closed while a job was being queued.
        return true;
      } catch (error) {
        update();
        if (error.status === 409 && form.form.version) view.close(); // The workflow was saved again, so this form is out of date.
        const rest = view.open ? " The rest are still selected." : "";
        toast(queued ? `Queued ${queued} of ${wanted.length}. ${error.message}${rest}` : error.message, null, "bad");
        return false;
      }
    },
  });
  view.addEventListener("close", offerUndo);
  view.classList.add("new-take");
  update();
  form.refreshEstimate().then(update);
}
