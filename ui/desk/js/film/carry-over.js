// Decides which of a participant's earlier choices apply to a form. A workflow's own values never carry over.
import { isSeed, keyOf } from "../form/form-model.js";
import { framesFor, ownSize, shapeFor, valuesOf } from "../form/format-presets.js";
import { isFormatField, ownFile, ownSeconds, promptFieldOf } from "../form/take-plan.js";

/** @typedef {import("../form/form-model.js").Form} Form */
/** @typedef {import("../form/take-plan.js").Format} Format */
/** @typedef {import("../form/take-plan.js").Overrides} Overrides */

/**
 * @typedef {object} Context Where overrides were made.
 * @property {string} [template] The file of their workflow; see sources.js.
 * @property {string} [makes]
 * @property {string[]} [inputs] The kinds of file that it takes.
 * @property {string[]} [roles] Of the files that it needs.
 * @property {string} [model]
 * @property {string} [format] The film's at the time.
 * @property {Record<string, string>} [replaced] The workflow's own values, by what replaced them.
 * @property {string} [version] Of the workflow, if replaced is unknown.
 */

/** @typedef {Overrides & Context} Stored */

export const startSlot = "image start_image 0";
const endSlot = "image end_image 0";

/** @type {<T>(object: Record<string, T> | undefined, keeps: (key: string, value: T) => unknown) => Record<string, T>} */
const filterEntries = (object, keeps) => Object.fromEntries(Object.entries(object ?? {}).filter(([key, value]) => keeps(key, value)));

/** @type {(form: Form) => Record<string, string>} */
const ownValues = (form) => ({
  seconds: String(ownSeconds(form)),
  custom: String(valuesOf(form.sides)),
  ...Object.fromEntries(form.settings.map((field) => [keyOf(field), field.value])),
  ...Object.fromEntries(form.files.map(({ slot, value }) => [slot, value])),
});

/** @type {(overrides: Overrides, change: Overrides) => Overrides} A value or file that is undefined is removed. */
export const withChange = (overrides, change) => ({
  ...overrides,
  ...change,
  values: filterEntries({ ...overrides.values, ...change.values }, (_, value) => value !== undefined),
  files: filterEntries({ ...overrides.files, ...change.files }, (_, input) => input !== undefined),
});

/** @type {(form: Form, overrides: Overrides, film: Format) => Stored} */
export const toStored = (form, overrides, film) => ({
  ...overrides,
  template: form.entry.file,
  makes: form.entry.makes,
  files: filterEntries(overrides.files, (slot) => form.files.some((field) => field.slot === slot)),
  inputs: form.files.filter(({ isAdded, isOffer, number }) => !isAdded && !isOffer && !number).map(({ kind }) => kind),
  roles: form.files.filter(({ optional }) => !optional).map(({ role = "" }) => role),
  model: form.response.model,
  format: JSON.stringify(film),
  replaced: filterEntries(ownValues(form), (key) => key in overrides || key in overrides.values || key in overrides.files),
});

/** The change that returns a take to its film's format. */
export const filmsFormat = { ratio: null, fps: null, custom: undefined };

/** @type {<T extends Overrides>(overrides: T) => T} Of a shot's files, only named references go with it, and never as its first or last frame. */
export const forAnotherShot = (overrides) => ({
  ...overrides,
  files: filterEntries(overrides.files, (slot, input) => input?.reference && slot !== startSlot && slot !== endSlot),
});

/** @type {(stored: Stored, form: Form) => Stored} Saving a new value in ComfyUI replaces one that was set in the bar. */
function withoutOutdated(stored, form) {
  const own = ownValues(form),
    { replaced } = stored,
    holds = (/** @type {string} */ key) => (replaced ? replaced[key] === own[key] : stored.version === form.response.version);
  const isShotsImage = (/** @type {string} */ slot, /** @type {any} */ input) => slot === startSlot && input?.value !== replaced?.[slot];
  const kept = form.settings.filter((field) => !isSeed(field) && !isFormatField(form, field)).map(keyOf);
  return {
    ...stored,
    seconds: holds("seconds") ? stored.seconds : null,
    custom: holds("custom") ? stored.custom : undefined,
    values: filterEntries(stored.values, (key) => holds(key) && kept.includes(key)),
    files: filterEntries(stored.files, (slot, input) => !replaced || holds(slot) || isShotsImage(slot, input)),
  };
}

/** @type {(stored: Stored | undefined, form: Form) => string | undefined} Names the chosen files whose fields their workflow has lost since. */
export function droppedFilesWarning({ template, files, replaced = {} } = {}, form) {
  const isDropped = (/** @type {string} */ slot) => files[slot] && slot in replaced && !form.files.some((field) => field.slot === slot),
    slots = template === form.entry.file ? Object.keys(files ?? {}).filter(isDropped) : [];
  return slots.length
    ? `This workflow has changed, and no longer takes ${slots.map((slot) => files[slot].label).join(" or ")}.`
    : undefined;
}

/** @type {(stored: Stored) => Stored} Leaves out the choices that only restored its workflow's own values. */
export const forAnotherWorkflow = (stored) => ({
  ...stored,
  ratio: stored.ratio === "own" ? null : stored.ratio,
  fps: stored.fps === "own" ? null : stored.fps,
  files: filterEntries(stored.files, (slot, input) => input?.value !== stored.replaced?.[slot]),
});

/**
 * Returns the latest of each choice. A saved workflow keeps its own length and references, unless they were changed on
 * that workflow. The size of a still doesn't decide that of a video. A workflow without a start image passes it on to the next.
 * @param {Form} form
 * @param {Stored[]} history Oldest first. Only the last one supplies files to another workflow.
 * @param {Format} film
 * @returns {Overrides}
 */
export function carryOver(form, history, film) {
  const isOwn = (/** @type {Stored} */ one) => one.template === form.entry.file && Boolean(one.values);
  const all = history
    .map((one) => (isOwn(one) ? withoutOutdated(one, form) : forAnotherWorkflow(one)))
    .map((one) => (one.format === JSON.stringify(film) ? one : { ...one, ...filmsFormat }));
  const alike = all.filter(({ makes }) => makes === form.entry.makes),
    own = all.findLast(isOwn);
  /** @type {<K extends keyof Overrides>(list: Stored[], key: K) => Overrides[K]} */
  const latest = (list, key) => list.findLast((one) => one[key] !== undefined)?.[key];
  const files = form.files.map((field) => {
    const from = form.isPersonal && field.own && field !== form.startImage ? own : all.at(-1);
    return [field.slot, from?.files?.[field.slot]];
  });
  return withChange(
    {
      ratio: latest(all, "ratio"),
      fps: latest(all, "fps"),
      draft: latest(alike, "draft"),
      count: latest(alike, "count"),
      custom: own === alike.at(-1) ? own?.custom : undefined,
      seconds: form.isPersonal ? own?.seconds : latest(all, "seconds"),
    },
    { values: own?.values, files: { [startSlot]: all.at(-1)?.files?.[startSlot], ...Object.fromEntries(files) } },
  );
}

/** @type {(form: Form, field: import("../form/form-model.js").Field) => string | undefined} */
const valueIn = (form, field) => form.settings.find((one) => keyOf(one) === keyOf(field))?.value;

/**
 * Returns the text that was a take's prompt. An older take doesn't record it, and may have filled another than the bar would.
 * @param {Form} take
 * @param {Form | undefined} origin Its workflow, unless that has been saved again.
 * @param {string} [promptKey]
 */
export function promptOfTake(take, origin, promptKey) {
  const changed = origin ? take.prompts.filter((field) => valueIn(origin, field) !== field.value) : [];
  return take.prompts.find(({ filled }) => filled) ?? (changed.length === 1 ? changed[0] : promptFieldOf(take, promptKey));
}

/** @type {(name: string) => string} It is the same for an upload and its crops. */
const stemOf = (name) => name.replace(/( cropped frame 1( \(\d+\))?)?\.\w+$/, "");

/** @type {(take: Form, origin?: Form) => boolean} Without the workflow, any upload may have been its own. */
function startsFromOwnImage(take, origin) {
  const uploads = take.inputs.filter(({ media }) => media?.file.type === "input"),
    candidates = origin ? [origin.startImage && ownFile(origin, origin.startImage)] : uploads;
  return origin !== take && candidates.some((input) => input && stemOf(input.value) === stemOf(take.startImage.value));
}

/**
 * Works out what was set for a take, by comparing it with its workflow. Without that, only its format and start image are known.
 * @param {Form} take
 * @param {Form | undefined} origin Its workflow, unless that has been saved again.
 * @param {Format} film
 * @param {string} [promptKey]
 * @returns {Stored}
 */
export function overridesOfTake(take, origin, film, promptKey) {
  const isOlderDraft = take.hasStages && take.response.full_size, // Its small size stood in for a first stage.
    size = { ...ownSize(take), ...(isOlderDraft && { draft: true, custom: undefined }) },
    fps = take.timing?.adjustable ? take.timing.fps : undefined;
  const files = take.files.filter((field) =>
    field === take.startImage
      ? !startsFromOwnImage(take, origin)
      : origin && origin.files.find(({ slot }) => slot === field.slot)?.value !== field.value,
  );
  const known = {
    ...size,
    ratio: size.ratio && (shapeFor(take, size.ratio).ratio === shapeFor(take, film.ratio).ratio ? null : size.ratio),
    fps: fps === film.fps ? null : fps,
    files: Object.fromEntries(files.map(({ slot, own }) => [slot, own ?? null])),
  };
  if (!origin) return { ...known, makes: take.entry.makes, format: JSON.stringify(film) };
  const prompt = promptOfTake(take, origin, promptKey),
    values = take.settings.filter((field) => field !== prompt && valueIn(origin, field) !== field.value);
  const hasOwnLength =
    ownSeconds(take) === ownSeconds(origin) ||
    (take.frames && String(framesFor(ownSeconds(origin), take.timing.fps, take.timing, take.frames)) === take.frames.value);
  const seconds = ownSeconds(take) && (hasOwnLength ? null : ownSeconds(take));
  if (size.custom?.length === 2) known.ratio = null; // A custom size isn't a choice of shape for other takes.
  return toStored(origin, { ...known, seconds, values: Object.fromEntries(values.map((field) => [keyOf(field), field.value])) }, film);
}
