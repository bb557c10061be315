// Decides which settings and files a form in the prompt bar starts with.
import { ratioIn } from "../parts/format-presets.js";
import { inputOf } from "../parts/input-picker.js";
import { stillOf } from "./shot-list.js";
import { isStill, state } from "./state.js";

/** @typedef {import("../parts/take-form.js").TakeForm} TakeForm */
/** @typedef {import("../parts/input-picker.js").Input} Input */
/** @typedef {import("../parts/new-take-format.js").Choices & {draft?: boolean}} Choices */
/** @typedef {{file: string, title: string, thumbnail?: string, makes: string, purpose?: string, gpu_ms?: number, inputs?: string[], declined?: string}} Template */

/** @returns {Choices} */
export const filmFormat = () => ({ ratio: ratioIn(state.film.shape), fps: state.film.fps });

/** @type {(choices: Choices) => Choices} Leaves out what is unknown, so that earlier choices remain. */
export const known = (choices) => Object.fromEntries(Object.entries(choices).filter(([, value]) => value !== undefined));

/** @type {(form: TakeForm) => Choices} Its choices in terms that suit any template. */
export const portableChoices = ({ format }) => known({ ...format.choices, pixels: undefined, draft: format.size && format.isDraft });

/**
 * Returns the choices of a take. One from before the film had its present format passes on only its length and size.
 * @param {TakeForm} form
 * @param {{at: number}} take
 * @returns {Choices}
 */
export const takeChoices = (form, take) => known({ ...form.format.choices, ...(take.at > state.film.format_since ? {} : filmFormat()) });

/**
 * Returns the template for a file: the first of these that takes it and makes the wanted result, or else any that takes it.
 * @param {Template[]} templates In order of preference.
 * @param {string} kind
 * @param {string} makes
 */
export function templateFor(templates, kind, makes) {
  const usable = templates.filter((template) => template && !template.declined && template.inputs?.includes(kind));
  return usable.find((template) => template.makes === makes) ?? usable[0];
}

/**
 * Chooses a form's files.
 * @param {TakeForm} form
 * @param {object} from
 * @param {TakeForm} [from.previous] Its files are kept for fields with the same role.
 * @param {boolean} from.sameShot Otherwise the start image isn't kept.
 * @param {Input} [from.input] For the first field that suits it.
 * @param {import("./state.js").Shot} [from.shot]
 */
export function chooseFiles(form, { previous, sameShot, input, shot }) {
  const unused = [...(previous?.pickers ?? [])],
    suiting = form.pickers.filter(({ field }) => field.kind === input?.kind);
  const receiver =
    (input?.reference ? suiting.find((picker) => picker !== form.startImage) : suiting.find((picker) => picker === form.startImage)) ??
    suiting[0];
  const firstImage = form.startImage ?? form.pickers.find(({ field }) => field.kind === "image");
  for (const picker of form.pickers) {
    const at = unused.findIndex(({ field }) => field.kind === picker.field.kind && field.role === picker.field.role);
    const kept = at >= 0 && (sameShot || picker !== form.startImage) ? unused.splice(at, 1)[0].chosen : undefined;
    const own = "template" in form.source ? picker.own : (picker.own ?? null);
    picker.show(
      picker === receiver
        ? input
        : (kept ?? own ?? (picker === firstImage && own !== null ? suggestion(picker, picker === form.startImage, shot) : undefined)),
    );
  }
}

/** @type {(picker: import("../parts/input-picker.js").InputPicker, isStart: boolean, shot?: import("./state.js").Shot) => Input | undefined} */
function suggestion({ inputs }, isStart, shot) {
  const reference = inputs.find((input) => input.reference),
    own = stillOf(shot) && inputOf(stillOf(shot));
  const newest = inputs.find(
    ({ media }) => media && isStill(media) && media.mark !== "reject" && !media.frame && media.file.subfolder !== "title-cards",
  );
  return isStart ? (own ?? newest ?? reference) : (reference ?? own ?? newest);
}

/** @type {(templates: Template[]) => Template | undefined} The first, unless it takes no prompt and another needs nothing else. */
export const firstTemplate = (templates) =>
  (!templates[0]?.purpose && templates.find((one) => one.purpose && !one.declined && !one.inputs?.length)) || templates[0];

/** @type {(form: TakeForm, template: string) => import("./drafts.js").Draft} */
export const settingsOf = (form, template) => ({
  template,
  choices: portableChoices(form),
  format: JSON.stringify(filmFormat()),
  count: form.batch.count,
  files: form.pickers.map((picker) => picker.chosen ?? null),
});

/** @type {(form: TakeForm, draft: import("./drafts.js").Draft) => void} The draft must be of the same template. */
export function restoreSettings(form, { choices, format, count, files }) {
  if (!choices) return;
  form.format.choose({ ...choices, ...(format === JSON.stringify(filmFormat()) ? {} : filmFormat()) });
  if (form.form.seeded) form.batch.counter.value = String(count);
  form.pickers.forEach((picker, i) => files[i] && picker.show(files[i]));
}
