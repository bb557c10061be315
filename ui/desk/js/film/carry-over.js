// Decides which settings and files a form in the prompt bar starts with.
import { ratioIn } from "../form/format-presets.js";
import { inputOf } from "../form/input-picker.js";
import { stillOf } from "./shot-list.js";
import { state } from "./state.js";

/** @typedef {import("../form/take-form.js").TakeForm} TakeForm */
/** @typedef {import("../form/input-picker.js").Input} Input */
/** @typedef {import("../form/new-take-format.js").Choices} Choices */
/** @typedef {{file: string, title: string, thumbnail?: string, has_thumbnail?: boolean, makes: string, purpose?: string, gpu_ms?: number, inputs?: string[], declined?: string}} Template */

/**
 * @typedef {object} Settings What a form holds, apart from its prompt and seeds.
 * @property {string} [template] The file of its workflow; see sources.js.
 * @property {string} [version] Of a saved workflow. Values only apply to the same one.
 * @property {string} [makes]
 * @property {Choices} choices
 * @property {string} format The film's at the time.
 * @property {number} [count]
 * @property {Record<string, string>} values
 * @property {{slot: string, input?: Input}[]} files
 */

/** @returns {Choices} */
export const filmFormat = () => ({ ratio: ratioIn(state.film.shape), fps: state.film.fps });

/** @type {(choices: Choices) => Choices} Leaves out what is unknown, so that earlier choices remain. */
const known = (choices) => Object.fromEntries(Object.entries(choices).filter(([, value]) => value !== undefined));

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

/** @type {(templates: Template[]) => Template | undefined} The first, unless it takes no prompt and another needs nothing else. */
export const firstTemplate = (templates) =>
  (!templates[0]?.purpose && templates.find((one) => one.purpose && !one.declined && !one.inputs?.length)) || templates[0];

/** @type {(field: import("../form/new-take-fields.js").Field) => string} */
const slotOf = ({ kind, role }) => `${kind} ${role}`;

/** @type {(form: TakeForm, template?: Template) => Settings} */
export const settingsOf = (form, template) => ({
  template: template?.file,
  version: form.form.version,
  makes: template?.makes,
  choices: form.format.choices,
  format: JSON.stringify(filmFormat()),
  count: form.batch.count,
  values: Object.fromEntries(
    form.extras
      .filter(({ field, value }) => !("template" in form.source) || value() !== field.value)
      .map(({ field, value }) => [`${field.node} ${field.widget}`, value()]),
  ),
  files: form.pickers.map(({ field, chosen }) => ({ slot: slotOf(field), input: chosen })),
});

/** @type {(settings: Settings) => Settings} Of a shot's files, only named references go with it, and never as the start image. */
export const forAnotherShot = (settings) => ({
  ...settings,
  files: settings.files.map(({ slot, input }) => (input?.reference && slot !== "image start_image" ? { slot, input } : { slot })),
});

/**
 * Gives a form the latest of each setting. The size of a still doesn't decide that of a video.
 * @param {TakeForm} form
 * @param {Template | undefined} template
 * @param {Settings[]} history Oldest first.
 */
export function applySettings(form, template, history) {
  const film = filmFormat(),
    choicesOf = (/** @type {Settings} */ one) =>
      known({ ...one?.choices, ...(one?.format !== JSON.stringify(film) && { ...film, custom: undefined }) });
  const alike = history.filter(({ makes }) => makes === template?.makes),
    same = alike.findLast((one) => one.template === template?.file);
  form.format.choose({
    ...Object.assign({}, film, ...history.map(choicesOf)),
    ...known({ draft: alike.findLast(({ choices }) => choices.draft !== undefined)?.choices.draft }),
    custom: same === alike.at(-1) ? choicesOf(same).custom : undefined,
  });
  if (form.form.seeded) form.batch.counter.value = String(alike.findLast(({ count }) => count)?.count ?? 1);
  for (const { field, input } of form.extras) {
    const value = same?.version === form.form.version ? same?.values[`${field.node} ${field.widget}`] : undefined;
    if (value !== undefined && (!field.choices || field.choices.includes(value))) input.value = value;
  }
}

/**
 * Chooses a form's files. The only image that it suggests is the shot's own still. The files in a saved workflow or
 * a take are part of its look, except for its start image.
 * @param {TakeForm} form
 * @param {Settings | undefined} kept Its files go to the fields with the same role.
 * @param {import("./state.js").Shot} [shot]
 */
export function chooseFiles(form, kept, shot) {
  const unused = [...(kept?.files ?? [])],
    images = form.pickers.filter(({ field }) => field.kind === "image"),
    isPersonal = !("template" in form.source) || Boolean(form.form.version),
    suggested = stillOf(shot) && (form.startImage ?? (images.length === 1 && !(isPersonal && images[0].own) && images[0]));
  for (const picker of form.pickers) {
    const at = unused.findIndex(({ slot }) => slot === slotOf(picker.field)),
      own = !isPersonal || picker !== form.startImage || /^none$/i.test(picker.field.value) ? picker.own : undefined;
    picker.show((at >= 0 && unused.splice(at, 1)[0].input) || (picker === suggested ? inputOf(stillOf(shot)) : own));
  }
}
