// How much sampling each template does, and the faster version of a slow one.
import { el } from "../dom.js";
import { get, post } from "../feed.js";
import { button } from "../parts/button.js";
import { view } from "../store.js";
import { assistant } from "../tab.js";
import { count } from "../words.js";
import { duration } from "./gpu-time.js";
import { download, templatePreview } from "./template-preview.js";

/**
 * @typedef {API.TemplatespeedCounterpart & { download?: string }} Counterpart download is looked up separately.
 * @typedef {API.TemplatespeedSpeed & { faster?: Counterpart }} Speed
 */

/** @type {(base64: string) => Record<string, unknown>} */
export const parseWorkflow = (base64) => JSON.parse(new TextDecoder().decode(Uint8Array.from(atob(base64), (c) => c.charCodeAt(0))));

/** @type {(ms: number) => string} Keeps the tenths of a fast take. */
export const takeTime = (ms) => (ms < 9950 ? `${Math.max(0.1, ms / 1000).toFixed(1)} s` : duration(ms));

/** @type {(s?: Speed) => string} "" if nothing is known. */
export const speedWords = (s = {}) =>
  [
    s.steps && `${count(s.steps, "sampling step")}${s.passes > s.steps ? ` (${s.passes} passes)` : ""}`,
    s.warm_millis && `about ${takeTime(s.warm_millis)} per take${s.gpu ? ` on ${s.gpu}` : ""}`,
  ]
    .filter(Boolean)
    .join(", ")
    .replace(/^a/, "A");

export const passesHint =
  "With CFG above 1, each step takes two passes of the model. Compare passes only between templates that use the same model.";

/** @type {(s: Speed) => string} */
export function fasterWords({ passes, faster: f }) {
  const saving = `${count(f.passes, "pass", "passes")} instead of ${passes}`;
  if (f.source === "workshop") return `Your template “${f.title}” does the same job in ${saving}.`;
  if (f.source === "workflow") return `The workflow also contains a distilled version, turned off, that takes ${saving}.`;
  return `The official template “${f.title}” uses a distilled model for the same kind of job, in ${saving}.`;
}

/** @type {(s: Speed, action?: HTMLElement) => HTMLElement} */
export const fasterNotice = (s, action) =>
  el(
    "div.trouble.faster",
    { "data-tone": "hold" },
    el("p", `This is the slow version. ${fasterWords(s)} The results will look different, so compare them.`),
    s.faster.download && el("p", `Extra download: ${s.faster.download}`),
    action && el("div.line.wrap", action),
  );

/** @type {(s: Speed) => Promise<void>} */
async function lookUpDownload({ faster }) {
  if (!faster?.file) return;
  const [why, preview] = await post(parseWorkflow(faster.file), "api/templates/preview");
  if (!why) faster.download = download(preview);
}

/** @type {Speed[]} */
let speeds = [];
let loadedFor = "";

/** @type {(name: string) => Speed | undefined} */
export const speedOf = (name) => speeds.find((s) => s.name === name);

/**
 * Reloads the templates' speeds if the templates have changed, and then calls redraw.
 * @param {() => void} redraw
 * @param {boolean} [force] Reload anyway, when a page opens.
 */
export async function refreshSpeeds(redraw, force = false) {
  const key = JSON.stringify(
    view.templates.map((/** @type {Record<string, unknown>} */ t) => [t.name, t.version, t.title, t.hidden, t.proven]).toSorted(),
  );
  if (assistant || (key === loadedFor && !force)) return;
  loadedFor = key;
  const [, { templates = [] }] = await get("api/templates/speed");
  if (key !== loadedFor) return;
  speeds = templates;
  redraw();
  await Promise.all(templates.map(lookUpDownload));
  redraw();
}

/**
 * Returns a workflow's preview with its speed beside that of the workshop's templates.
 * @param {import("./template-preview.js").Preview} preview
 * @param {string} file The workflow, in base64.
 * @param {(faster: Counterpart) => void} addInstead
 * @returns {Promise<HTMLElement>}
 */
export async function previewWithSpeed(preview, file, addInstead) {
  const [, speed] = await post(parseWorkflow(file), "api/templates/speed");
  if (!speed.steps) return templatePreview(preview);
  const [[, { templates = [] }]] = await Promise.all([get("api/templates/speed"), lookUpDownload(speed)]);
  const others = view.templates
    .filter((t) => !t.hidden && preview.makes.includes(t.makes))
    .map((t) => [t.title, speedWords(templates.find((/** @type {Speed} */ s) => s.name === t.name))])
    .filter((/** @type {string[]} */ [, words]) => words);
  const instead = speed.faster?.file && button("Use the faster version", { press: () => addInstead(speed.faster) });
  return templatePreview(preview, speed.faster && fasterNotice(speed, instead), [
    speedWords(speed),
    others.map((/** @type {string[]} */ [title, words]) => el("span.sub", `${title}: ${words}`)),
    speed.passes > speed.steps && el("p.quiet.small", passesHint),
  ]);
}
