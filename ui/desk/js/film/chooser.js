// The list of workflows that the prompt bar can use.
import { el, icon, link } from "../parts/dom.js";
import { still } from "../player/still.js";
import { called } from "../parts/take-names.js";
import { about, day, upper } from "../parts/words.js";
import { templateStill } from "./bar-panels.js";
import { fileOfTake, readWorkflow } from "./sources.js";
import { existingTakes } from "./state.js";

/** @typedef {import("./sources.js").Template} Template */
/** @typedef {{file: string, title: string, handout: boolean, modified: number, summary?: Partial<Template>}} Saved */
/** @typedef {Partial<Template> & {detail?: string, take?: any}} Row */

const maxTakes = 3,
  maxSummaries = 5;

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
      source = entry.inputs?.includes("video") ? "footage" : entry.inputs?.includes("image") ? "an image" : "text";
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
    .filter((take) => take.job && !take.final_of && !templates.some(({ title }) => title === take.template))
    .filter((take, i) => i < maxTakes || take === shot.chosen)
    .map((take) => ({ file: fileOfTake(take), title: `Same as ${called(take)}`, detail: day(take.at), take }));
  const groups = Map.groupBy(saved.map(savedRow), (_, i) => (saved[i].handout ? "Handouts" : "Saved in ComfyUI"));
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
      el("span.grow", el("b", row.title), el("span.quiet.small", row.detail)),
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
    link("Open ComfyUI", "../", { icon: "out" }),
  );
  return el("div.chooser", el("div", header("Class templates"), ofClass), el("div", header("My workflows"), own, footer));
}
