// Adding, replacing, arranging and removing templates.
import { el } from "../dom.js";
import { get, post } from "../feed.js";
import { toast } from "../parts/toast.js";
import { now } from "../store.js";
import { parseWorkflow, previewWithSpeed } from "../views/template-speed.js";
import { since } from "../words.js";
import { ask, operation } from "./do.js";
import { openDialog } from "./form.js";
import { prepareTemplates } from "./prepare.js";

/** @typedef {import("../views/templates.js").Template} Template */

/** @param {string} name A template that has just been replaced. */
async function warnOfLostFields(name) {
  const [, form] = await get(`api/templates/form?${new URLSearchParams({ name })}`);
  if (form?.outdated)
    toast("The new workflow lacks some of the fields you chose, so it has its default form. See Edit form.", { bad: true });
}
/** @typedef {API.Post["api/templates/read"]["request"]} Addition */

const maxFile = 10 << 20; // what the server accepts
const maxJSON = 4 << 20;

/** @type {(blob: Blob) => Promise<string | null>} Null if it can't be read. The server decodes it, because Blob.text() only reads UTF-8. */
const toBase64 = (blob) =>
  new Promise((resolve) => {
    const reader = new FileReader();
    reader.addEventListener("loadend", () => resolve(reader.error ? null : (String(reader.result).split(";base64,")[1] ?? "")));
    reader.readAsDataURL(blob);
  });

/** @type {(file: File) => Promise<[string, string]>} Why a file can't be sent, or else its content. */
async function readFile(file) {
  const large = file.size > maxFile;
  if (large && !/\.(png|webp|mp4|mov|webm|mkv|flac)$/i.test(file.name))
    return [`This file is too large. A workflow can be up to ${maxJSON >> 20} MB.`, ""];
  // A video's workflow is at one of its ends.
  const content = await toBase64(large ? new Blob([file.slice(0, maxFile / 2), file.slice(-maxFile / 2)]) : file);
  return content === null ? ["This file couldn't be read. If it is a folder, add the files inside it.", ""] : ["", content];
}

/** @type {(box: HTMLDialogElement) => Promise<unknown>} */
const closed = (box) => new Promise((resolve) => box.addEventListener("close", resolve));

/** @type {(words: string, tone?: string) => HTMLElement} */
const notice = (words, tone = "hold") => el("p.trouble", { "data-tone": tone }, words);

/** @type {(preview: import("../views/template-preview.js").Preview, name: string) => object} What is recorded about an official template. */
const originOf = (preview, name) => ({
  catalogue: name,
  licences: [...new Set(preview.licences.map((l) => l.name).filter(Boolean))],
  min_comfyui: preview.comfyui.needed,
});

/**
 * Previews a slow workflow's counterpart, and adds it once the instructor confirms.
 * @param {import("../views/template-speed.js").Counterpart} faster
 * @param {{ name: string, title?: string, replace?: string }} slow
 * @param {() => void} [added]
 * @returns {Promise<unknown>} Resolves when the dialog closes.
 */
export function addFaster(faster, slow, added) {
  const official = faster.source === "catalogue" ? faster.name : "";
  const name = official || `${(faster.name ?? slow.name).replace(/\.\w{3,4}$/, "")}_distilled`;
  const title = official ? faster.title : `${faster.title ?? slow.title} Distilled`;
  return review({ name, title, file: faster.file, replace: slow.replace }, { official, added });
}

let unprepared = false; // a template that was just added

function prepareAdded() {
  if (unprepared) prepareTemplates();
  unprepared = false;
}

/**
 * Shows what a workflow makes and needs, and adds it once the instructor confirms.
 * @param {Addition} addition
 * @param {object} [options]
 * @param {string} [options.position] Such as " (2 of 3)", when there are several files.
 * @param {string} [options.unreadable] Why the file couldn't be sent.
 * @param {string} [options.official] Its name in the official catalogue.
 * @param {API.OfficialtemplatesChoice} [options.choice] Its preview from there, if that has been loaded.
 * @param {string} [options.description]
 * @param {HTMLDialogElement} [options.loading] A dialog to replace. If the instructor has closed it, nothing is shown.
 * @param {() => void} [options.added]
 * @returns {Promise<unknown>} Resolves when the dialog closes.
 */
export async function review(addition, { position = "", unreadable = "", official = "", choice, description, loading, added } = {}) {
  const [why, read] = unreadable ? [unreadable, {}] : await post(addition, "api/templates/read");
  if (loading && !loading.open) return undefined;
  loading?.close();
  if (why) return closed(openDialog({ title: `Can't add ${addition.name}${position}`, body: notice(why, "bad") }));
  if (read.duplicate)
    return closed(
      openDialog({
        title: `Already added${position}`,
        body: el("p", `${addition.title ?? addition.name} is the same workflow as the template “${read.title}”.`),
      }),
    );
  const { name, replace } = addition;
  let origin, instead;
  const title = el("input", { name: "title", value: read.title, maxlength: 80, autocomplete: "off" });
  const preview = el("div", el("p.quiet", { role: "status" }, "Checking its models and licences…"));
  const box = openDialog({
    title: replace ? `Replace ${read.title}?` : `Add ${addition.title ?? name}${position}`,
    yes: replace ? "Replace" : "Add template",
    no: position ? "Skip" : "Cancel",
    body: [
      description && el("p", description),
      replace
        ? el(
            "p",
            `${name} will take its place, with the same title. It will need a new rehearsal. Participants keep any copies they saved.`,
          )
        : el("label", "Title", title),
      read.keys_removed && notice("This workflow contains an API key, which will be removed. Participants need their own key to run it."),
      read.problems &&
        notice(`This workflow opens with values in the wrong fields: ${read.problems[0]}. Correct that node in ComfyUI first.`),
      preview,
    ],
    do: async () => {
      const answer = await ask({ name, replace, title: title.value, file: read.file, origin }, "api/templates/add");
      if (!answer) return false;
      box.close();
      added?.();
      toast(
        answer.duplicate ? `You already have this template, as ${answer.title}.` : `${replace ? "Replaced" : "Added"} ${answer.title}.`,
      );
      if (replace) warnOfLostFields(replace);
      unprepared ||= Boolean(answer.prepare);
      if (!position) prepareAdded();
      return true;
    },
  });
  const confirm = box.querySelector("[data-yes]"),
    done = closed(box);
  confirm?.toggleAttribute("disabled", true);
  const request = choice
    ? Promise.resolve(["", choice])
    : official
      ? post({ name: official }, "api/templates/official/preview")
      : post(parseWorkflow(read.file), "api/templates/preview");
  request.then(async ([failure, answer]) => {
    if (official && !failure) origin = originOf(answer.preview, official);
    preview.replaceChildren(
      failure
        ? notice(`Couldn't check its models and licences. ${failure}`)
        : await previewWithSpeed(answer.preview ?? answer, read.file, (faster) => {
            instead = faster;
            box.close();
          }),
    );
    confirm?.toggleAttribute("disabled", false);
  });
  await done;
  return instead && addFaster(instead, { name, title: title.value, replace }, added);
}

/** addTemplateFile previews a file and adds it. It takes the file, and optionally a template to replace and a position. */
export const addTemplateFile = operation("templates.add", async (/** @type {File} */ file, { replace = "", position = "" } = {}) => {
  const [why, content] = await readFile(file);
  return review({ name: file.name, file: content, replace }, { position, unreadable: why });
});

/** @type {(files: File[], replace?: string) => Promise<void>} */
export async function addTemplateFiles(files, replace) {
  for (const [i, file] of files.entries())
    await addTemplateFile(file, { replace, position: files.length > 1 ? ` (${i + 1} of ${files.length})` : "" });
  prepareAdded();
}

/** @type {(replace?: string) => void} Opens the file chooser. It takes a template to replace, if any. */
export function chooseFiles(replace = "") {
  const picker = /** @type {HTMLInputElement} */ (document.getElementById("template-files"));
  picker.value = "";
  picker.multiple = !replace;
  picker.onchange = () => addTemplateFiles([...picker.files], replace);
  picker.click();
}

/** addFromComfyUI lists the instructor's saved workflows. It takes a template to replace, if any. */
export const addFromComfyUI = operation("templates.add", async (replace = "") => {
  const [why, all] = await get("api/workflows");
  if (why) return toast(why, { bad: true });
  const own = all.filter((/** @type {{ template?: boolean }} */ w) => !w.template);
  const choice = (/** @type {{ name: string, modified: number }} */ w, /** @type {number} */ i) =>
    el(
      "label.choice",
      el("input", { type: "radio", name: "workflow", value: String(i), checked: i === 0 }),
      w.name,
      el("small", `Saved ${since(now() - w.modified)}`),
    );
  const list = el("div.stack", { role: "radiogroup", "aria-label": "Workflow" }, own.map(choice));
  return openDialog({
    title: "Choose a workflow from My ComfyUI",
    yes: own.length > 0 && "Continue",
    body: own.length ? list : el("p", "You haven't saved any workflows yet. Open My ComfyUI, build or open a workflow, and choose Save."),
    do: () => {
      const { name, path } = own[list.querySelector(":checked").value];
      review({ name, from: path, replace });
    },
  });
});

/** @type {(t: Template, hidden: boolean, note?: string) => Promise<void>} */
export async function setHidden(t, hidden, note = "") {
  if (await ask({ name: t.name, hidden }, "api/templates/hide"))
    toast(`${t.title} is now ${hidden ? "hidden from" : "visible to"} participants.${note}`, { undo: () => setHidden(t, !hidden) });
}

/** @type {(names: string[]) => Promise<boolean>} */
export const setOrder = async (names) => Boolean(await ask({ names }, "api/templates/order"));

/** @type {(t?: Template) => Promise<void>} Without a template, the default is chosen automatically. */
export async function setDefault(t) {
  if (!(await ask({ key: "default-template", value: t?.name ?? "" }, "api/settings"))) return;
  toast(t ? `${t.title} now opens on a participant's first visit.` : "Default template reset.");
}

/** @type {(t: Template) => unknown} */
export const removeTemplate = (t) =>
  openDialog({
    title: `Remove ${t.title}?`,
    yes: "Remove",
    danger: true,
    body: [
      el(
        "p",
        t.source === "replaced"
          ? "The version in the templates folder will be used again."
          : "Participants will no longer be able to open this template.",
        " They keep their takes and any copies they saved.",
      ),
      el("p.quiet", "Its models stay, and new GPU machines will still download them. To stop that, remove them under Models."),
    ],
    do: async () => {
      const removed = await ask({ name: t.name }, "api/templates/remove");
      if (removed) toast(`Removed ${t.title}.`);
      return Boolean(removed);
    },
  });
