// Reads the form of a workflow, which a "file" names: a template's, workflows/NAME.json if it is saved, or takes/ID.
import { isSeed } from "../form/form-model.js";
import { getLatest } from "../parts/changes.js";

/** @typedef {{file: string, title: string, thumbnail?: string, has_thumbnail?: boolean, paid?: boolean, makes: string, purpose?: string, gpu_ms?: number, inputs?: string[], roles?: string[], model?: string, declined?: string}} Template */

/**
 * @typedef {object} Loaded
 * @property {{template: string} | {take: string} | {job: string}} source
 * @property {any} response To GET new.
 * @property {Template} entry
 */

const fileKinds = ["image", "video", "audio"];

/** @type {(take: any) => string} */
export const fileOfTake = (take) => `takes/${take.id}`;

/** @type {(file?: string) => boolean} Handouts count as saved. */
export const isSaved = (file) => Boolean(file?.startsWith("workflows/"));

/** @type {(file?: string) => boolean} Reports whether a workflow isn't a class template. */
export const isOwn = (file) => isSaved(file) || Boolean(file?.startsWith("takes/"));

/** @type {(source: any, file?: string) => Promise<Loaded>} */
async function readSource(source, file) {
  const response = await getLatest(`new?${new URLSearchParams(source)}`),
    { title, makes, model, fields, others } = response,
    files = [...fields, ...others].filter((field) => fileKinds.includes(field.kind) && !field.unused && !field.number),
    inputs = files.map(({ kind }) => kind),
    roles = files.filter(({ optional }) => !optional).map(({ role = "" }) => role);
  return { source, response, entry: { file, title: source.take ? `Same as ${title}` : title, makes, model, inputs, roles } };
}

/** @type {(file: string) => Promise<Loaded>} A workflow that is gone is declined, so that no other is used in its place. */
export function readWorkflow(file) {
  const source = file.startsWith("takes/") ? { take: file.slice("takes/".length) } : { template: file };
  return readSource(source, file).catch((error) => {
    if (error.status !== 404) throw error;
    const declined = source.take ? "The take whose workflow you were using is gone. Choose another workflow." : error.message;
    return { source, response: { declined, gone: true }, entry: { file, title: "Choose a workflow", makes: "" } };
  });
}

/** @type {(response: any) => string} A file's value is left out, because it depends on the participant's uploads. */
const outlineOf = ({ fields = [], others = [], offers = [] }) =>
  JSON.stringify(
    [...fields, ...others, ...offers].map((/** @type {any} */ field) => {
      const { node, widget, kind, label, listed, listed_label: listedLabel, value } = field;
      return [node, widget, label, listed, listedLabel, isSeed(field) || fileKinds.includes(kind) || value];
    }),
  );

/** @type {(file: string, before: any, after: any) => boolean} Compares two responses to GET new. A class template has no version. */
export const hasChanged = (file, before, after) =>
  isSaved(file)
    ? before.version !== after.version || before.declined !== after.declined
    : !after.declined && outlineOf(before) !== outlineOf(after);

/** @type {Map<string, string>} The file that each take was made from, once its form has been read. */
export const origins = new Map();

/** @type {(likely: string[]) => typeof readWorkflow} Starts reading the workflows that a form may need, which saves a round trip. */
export function readAhead(likely) {
  const started = new Map([...new Set(likely)].map((file) => [file, readWorkflow(file)]));
  Promise.allSettled(started.values()); // An error only matters if the workflow is used.
  return (file) => started.get(file) ?? readWorkflow(file);
}

/** @type {(template: Template) => boolean} Reports whether a workflow can make a video that starts on a frame. */
const canContinue = ({ makes, roles = [] }) => makes === "video" && roles.includes("start_image");

/** @type {(response: any) => boolean} */
const hasOptionalStart = ({ makes, fields = [], offers = [] }) =>
  makes === "video" && [...fields, ...offers].some(({ role, optional }) => optional && role === "start_image");

/** @type {(take: Loaded, origin: Loaded) => any[]} The further settings in which a take differs from its workflow, apart from seeds and rates. */
const changedSettings = (take, origin) =>
  origin.response.others.filter((/** @type {any} */ { node, widget, kind, label, listed, value }) => {
    const ran = take.response.others.find((/** @type {any} */ field) => field.node === node && field.widget === widget)?.value ?? value,
      counts = listed || (["choice", "integer", "number"].includes(kind) && !/seed|fps|rate/i.test(`${label} ${widget}`));
    return counts && ran !== value && Number(ran) !== Number(value);
  });

/**
 * Reads a take or a failed job, and what it was made from.
 * @param {{take?: any, job?: string}} wanted
 * @param {(file?: string) => boolean} isOffered
 * @param {typeof readWorkflow} [read]
 * @returns {Promise<{earlier?: Loaded, origin?: Loaded, current?: Loaded, same?: Loaded, next?: Loaded, isStock?: boolean}>} earlier
 *   is what ran, and origin its template or saved workflow today. current is origin unless that was saved again. same can have all
 *   of the take's settings, and next can also continue it. isStock reports an unchanged class template.
 */
export async function readEarlier({ take, job }, isOffered, read = readWorkflow) {
  if (!job && !take) return {};
  const earlier = await (job ? readSource({ job }) : readSource({ take: take.id }, fileOfTake(take))),
    { template, version } = earlier.response,
    origin = isOffered(template) ? await read(template) : undefined;
  if (take) origins.set(take.id, template);
  const isCurrent = origin && !origin.response.declined && origin.response.version === version,
    changed = isCurrent ? changedSettings(earlier, origin) : [],
    same = isCurrent && changed.every(({ listed }) => listed) ? origin : earlier;
  return {
    earlier,
    same,
    current: isCurrent ? origin : undefined,
    origin: origin?.response.gone ? undefined : origin,
    next: [same, earlier].find(({ entry, response }) => canContinue(entry) || response.continues_motion || hasOptionalStart(response)),
    isStock: isCurrent && !version && !changed.length,
  };
}

/** @type {(job: string) => Promise<any[]>} The prompts of a job that failed or was cancelled. */
export async function readTexts(job) {
  const { fields, others } = (await readSource({ job })).response;
  return [...fields, ...others].filter(({ role, value }) => ["prompt", "negative_prompt"].includes(role) && value);
}

/** @type {(failures: any[]) => Promise<string[]>} Returns the IDs of the first failed job, and of those of its batch that only have other seeds. */
export async function readAlike([first, ...others]) {
  const ids = [first, ...others.filter(({ batch }) => batch && batch === first.batch)].map((failure) => failure.prompt_id);
  if (ids.length === 1) return ids;
  const values = await Promise.all(
    ids.map(async (job) => {
      const { response } = await readSource({ job });
      return JSON.stringify([...response.fields, ...response.others].map((field) => isSeed(field) || field.value));
    }),
  );
  return ids.filter((_, i) => values[i] === values[0]);
}

/**
 * Returns a form's fields at full size, if that is known.
 * @param {Loaded} loaded
 * @param {Loaded} [origin] The template or saved workflow that it is, or was made from.
 * @returns {any[] | undefined}
 */
export function fullFields(loaded, origin) {
  const isCurrent = origin?.response.fields?.length && origin.response.version === loaded.response.version;
  return isCurrent && "template" in origin.source ? origin.response.fields : undefined;
}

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
 * Returns the workflow that continues from a frame. It prefers one that needs no other file, and then one with the same model.
 * @param {Template[]} templates In order of preference.
 * @param {string} [model] The one that made the frame.
 */
export function templateForFrame(templates, model) {
  const usable = templates.filter((template) => template && !template.declined && canContinue(template)),
    simple = usable.filter(({ roles }) => roles.every((role) => role === "start_image")),
    candidates = simple.length ? simple : usable;
  return candidates.find((template) => model && template.model === model) ?? candidates[0];
}

/** @type {(templates: Template[]) => Template | undefined} The first, unless it takes no prompt and another needs nothing else. */
export const firstTemplate = (templates) =>
  (!templates[0]?.purpose && templates.find((one) => one.purpose && !one.declined && !one.inputs?.length)) || templates[0];
