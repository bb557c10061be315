// The templates and references that the prompt bar offers.
import { button, el, icon, toast } from "../parts/dom.js";
import { listInputs, referenceInput, thumbnail } from "../form/input-picker.js";
import { editReference } from "../form/references.js";
import { send } from "../parts/send.js";
import { about, upper } from "../parts/words.js";
import { state } from "./state.js";

/** @typedef {import("./sources.js").Template} Template */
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
