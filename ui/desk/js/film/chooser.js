// The workflows and references that the prompt bar offers for choosing.
import { button, el, icon, link, toast } from "../parts/dom.js";
import { still } from "../player/still.js";
import { called } from "../parts/take-names.js";
import { about, day, upper } from "../parts/words.js";
import { fileOfTake, readWorkflow } from "./sources.js";
import { existingTakes, firstVersion, state } from "./state.js";
import { listInputs, referenceInput, thumbnail } from "../form/input-picker.js";
import { editReference } from "../form/references.js";
import { send } from "../parts/send.js";

/** @typedef {import("./sources.js").Template} Template */
/** @typedef {{file: string, title: string, handout: boolean, modified: number, summary?: Partial<Template>}} Saved */
/** @typedef {Partial<Template> & {detail?: string, take?: any}} Row */

const maxTakes = 3,
  maxSummaries = 5,
  paidNote = "Paid: needs your own Comfy.org key";

/** @type {Map<string, Partial<Template>>} By file and time of saving. */
const summaries = new Map();

/**
 * Adds what the newest saved workflows make, and how long that takes. It leaves out handouts, because reading one counts as opening it.
 * @param {Saved[]} saved
 * @returns {Promise<unknown>} Those that are known have been added before it resolves.
 */
export function addSummaries(saved) {
  const add = async (/** @type {Saved} */ one) => {
    const key = `${one.modified} ${one.file}`;
    one.summary = summaries.get(key);
    if (one.summary?.gpu_ms) return;
    const { response, entry } = await readWorkflow(one.file),
      isReference = entry.makes === "video" && entry.roles?.includes("image") && !entry.roles.includes("start_image"),
      image = isReference ? "a reference image" : "an image",
      source = entry.inputs?.includes("video") ? "footage" : entry.inputs?.includes("image") ? image : "text";
    one.summary = {
      makes: entry.makes,
      purpose: entry.makes && `${upper(entry.makes)} from ${source}`,
      gpu_ms: response.estimate?.gpu_ms || undefined,
    };
    summaries.set(key, one.summary);
  };
  return Promise.allSettled(
    saved
      .filter(({ handout }) => !handout)
      .slice(0, maxSummaries)
      .map(add),
  );
}

/**
 * @param {Template[]} templates
 * @param {Saved[]} saved Newest first, so that a new handout leads the list.
 * @param {import("./state.js").Shot} [shot]
 * @returns {Record<string, Row[]>[]} The class's rows and the participant's own, by heading.
 */
export function chooserRows(templates, saved, shot) {
  const takesOf = Map.groupBy(existingTakes(), (take) => `${take.template || `workflows/${take.shot}`}.json`);
  const savedRow = (/** @type {Saved} */ { file, title, modified, summary }) => ({
    ...summary,
    file,
    title: title.replace(/^Class\//, ""),
    detail: [summary?.purpose, day(modified)].filter(Boolean).join(" · "),
    take: takesOf.get(file)?.[0],
  });
  const kinds = Map.groupBy(
    templates.map((one) => ({ ...one, title: one.purpose || one.title, detail: one.purpose && one.title })),
    ({ makes }) => ({ video: "Video", image: "Image", audio: "Audio" })[makes] ?? "Other",
  );
  const fromShot = (shot?.takes ?? [])
    .map(firstVersion)
    .filter((take) => take.job && !take.final_of && !templates.some(({ title }) => title === take.template))
    .filter((take, i) => i < maxTakes || take === (shot.chosen && firstVersion(shot.chosen)))
    .map((take) => ({ file: fileOfTake(take), title: `Same as ${called(take)}`, detail: day(take.at), take }));
  const groups = Map.groupBy(saved.map(savedRow), (_, i) => (saved[i].handout ? "From your instructor" : "Saved in ComfyUI"));
  return [Object.fromEntries(kinds), { "From this shot": fromShot, ...Object.fromEntries(groups) }];
}

/**
 * @param {Record<string, Row[]>} groups
 * @param {string} current A file.
 * @param {(row: Row) => void} choose
 * @returns {[string, any, () => HTMLElement][]} The parts of a column. A row is only redrawn when it changes.
 */
export function chooserParts(groups, current, choose) {
  const draw = (/** @type {Row} */ row) => {
    const ms = row.gpu_ms ?? row.take?.gpu_ms;
    return el(
      "button.workflow",
      { type: "button", "data-template": row.file, "aria-pressed": String(row.file === current), onclick: () => choose(row) },
      row.take ? still(row.take) : templateStill(row),
      el("span.grow", el("b", row.title), el("span.quiet.small", row.detail), row.paid && el("span.small", paidNote)),
      row.file === current && icon("check"),
      el("span.quiet.small", row.declined ? "Runs in ComfyUI only" : ms > 0 && about(ms / 1000)),
    );
  };
  return Object.entries(groups).flatMap(
    ([heading, rows]) =>
      /** @type {any} */ ([
        [heading, rows.length > 0, () => el("h3.quiet", heading)],
        ...rows.map((row) => [row.file, [{ ...row, take: row.take?.id }, row.file === current], () => draw(row)]),
      ]),
  );
}

/** @type {(columns: HTMLElement[]) => HTMLElement} */
export function chooserFrame([ofClass, own]) {
  const header = (/** @type {string} */ title) => el("div.line", el("h2.grow", title), el("span.quiet.small", "Time per take"));
  const footer = el(
    "div.line",
    el("span.grow.quiet.small", "Workflows that you save in ComfyUI appear here."),
    link("Open ComfyUI", "../", { icon: "flow" }),
  );
  return el("div.chooser", el("div", header("Class workflows"), ofClass), el("div", header("My workflows"), own, footer));
}

/** @typedef {import("../form/input-picker.js").Input} Input */

/** @type {(template?: Partial<Template>) => string} */
export const templateIcon = (template) => ({ video: "film", audio: "sound", image: "picture" })[template?.makes] ?? "flow";

/** @type {(template: Partial<Template>) => HTMLElement} */
export function templateStill(template) {
  const placeholder = el("span.plain", icon(templateIcon(template)));
  const image =
    template.has_thumbnail &&
    el("img", { src: template.thumbnail, alt: "", loading: "lazy", onerror: () => image.replaceWith(placeholder) });
  return el("div.still", image || placeholder);
}

/**
 * @param {Template[]} templates
 * @param {string | undefined} current A file name.
 * @param {(template: Template) => void} choose
 * @returns {HTMLElement}
 */
export const templateTiles = (templates, current, choose) =>
  el(
    "div.tiles.templates",
    templates.map((template) => {
      const { file, title, purpose, gpu_ms: ms, declined } = template;
      const time = declined ? "Runs in ComfyUI only" : ms > 0 && `${upper(about(ms / 1000))} per take`;
      return el(
        "button",
        { type: "button", "data-template": file, "aria-pressed": String(file === current), onclick: () => choose(template) },
        templateStill(template),
        el("b", purpose || title),
        purpose && el("span.small", title),
        template.paid && el("span.small", paidNote),
        time && el("span.quiet.small", time),
      );
    }),
  );

/** @type {(file: File, status: HTMLElement) => Promise<void>} */
async function uploadReference(file, status) {
  try {
    status.textContent = `Uploading ${file.name}…`;
    const { name } = await send(file, undefined, () => {}, new AbortController().signal);
    const input = (await listInputs([])).find(({ value, kind }) => value === name && kind === "image");
    if (!input) throw new Error(`${name} was uploaded, but a reference must be an image.`);
    await editReference(input);
  } catch (error) {
    toast(error.message, null, "bad");
  } finally {
    status.textContent = "";
  }
}

/** @type {(use: (input: Input) => void) => HTMLElement} */
export function referenceTiles(use) {
  const inputs = state.film.references.map(referenceInput),
    status = el("span.quiet", { role: "status" });
  const file = el("input", {
    type: "file",
    accept: "image/*,.heic,.heif,.hif,.jfif",
    hidden: true,
    onchange: () => {
      if (file.files.length) uploadReference(file.files[0], status);
      file.value = "";
    },
  });
  return el(
    "div.stack",
    el(
      "p.quiet",
      inputs.length
        ? "Choose a reference to make the next take from it."
        : "Keep a character or a place the same across shots. Upload an image, or open a still and select Save as reference.",
    ),
    inputs.length > 0 &&
      el(
        "div.references",
        inputs.map((/** @type {Input} */ input) =>
          el(
            "div",
            el("button.use", { type: "button", onclick: () => use(input) }, thumbnail(input), el("b.cut", input.label)),
            button(`Edit ${input.label}`, { icon: "more", square: true, look: "plain", press: () => editReference(input) }),
          ),
        ),
      ),
    el("div.line", button("Upload a reference", { icon: "up", press: () => file.click() }), file, status),
  );
}
