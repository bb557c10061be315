// The model files, on the Templates page. They are asked of the leader while that page is open.
import { el } from "../dom.js";
import { get } from "../feed.js";
import { named } from "../names.js";
import { button } from "../parts/button.js";
import { folded, more } from "../parts/card.js";
import { guidance } from "../parts/condition.js";
import { pill } from "../parts/pill.js";
import { progress } from "../parts/progress.js";
import { table } from "../parts/table.js";
import { workflowTitle } from "../status.js";
import { view } from "../store.js";
import * as verbs from "../verbs/models.js";
import { bytes, count, joined, list, span, upper } from "../words.js";
import { fixButtons } from "./fixes.js";

let known = { models: [], terms: {} }, turn = 0;

// In the order in which they are listed.
const tones = {
  failed: "bad", damaged: "bad", conflict: "bad", coming: "none", waiting: "none", missing: "hold", removing: "none", checking: "none",
  unverified: "none", verified: "go",
};
const stateLabels = { coming: "Downloading", waiting: "Queued", damaged: "Corrupt", checking: "Verifying" };
const unused = (m) => !m.templates && !m.optional_for && !m.jobs && !m.same_as && (m.state !== "missing" || m.on_volume);

/** @type {Record<string, string>} What the models in ComfyUI's folders are. */
const kinds = {
  checkpoints: "Main model", diffusion_models: "Main model", unet: "Main model", text_encoders: "Text encoder", clip: "Text encoder",
  clip_vision: "Image encoder", vae: "VAE", loras: "LoRA", controlnet: "ControlNet", upscale_models: "Upscaler", latent_upscale_models: "Upscaler",
};

/** @type {(model: any, copy: any) => HTMLElement[]} */
function downloadProgress({ name }, { name: machine, have = 0, size, left }) {
  const percent = Math.floor((100 * have) / size), remaining = left ? `, about ${span(1000 * left)} left` : "";
  return [progress(percent, `${name} on ${named(machine)}`, "go"), el("span.small", `Downloading to ${named(machine)}: ${percent}%${remaining}`)];
}

function about(m) {
  const titles = (/** @type {string[]} */ names) => list(names.map((name) => workflowTitle(view, name)));
  const hidden = (m.optional_for ?? []).filter((name) => view.templates?.some((t) => t.name === name && t.hidden));
  const optional = (m.optional_for ?? []).filter((name) => !hidden.includes(name));
  const facts = [
    Object.hasOwn(kinds, m.folder) ? kinds[m.folder] : upper(m.folder.replaceAll("_", " ")), m.size && bytes(m.size), m.owner && `Added by ${m.owner}`,
    m.templates && `Used by ${titles(m.templates)}`, hidden.length && `Used by ${titles(hidden)} (hidden)`, optional.length && `Optional for ${titles(optional)}`,
    m.jobs && `${count(m.jobs, "job")} this week`, unused(m) && "Unused", m.same_as && `Same file as ${m.same_as}`,
  ];
  const coming = m.copies.filter((c) => c.state === "coming"), buttons = nextSteps(m);
  if (m.warning && m.licence.link) buttons.push(...fixButtons({ button: { action: "open-link", label: "Read licence", link: m.licence.link } }));
  return el("div.model", el("b", m.name), el("span.sub", facts.filter(Boolean).join(" · ")),
    m.bucket_note && el("span.sub", m.bucket_note),
    coming.map((c) => downloadProgress(m, c)), (m.problem || !coming.length) && el("span.small", m.summary ?? upper(m.words)),
    isRequest(m) && el("span.sub", m.link), guidance(m.problem ?? (m.summary ? {} : { cure: m.cure })),
    m.warning && el("span.small.tone", { "data-tone": "hold" }, m.warning), buttons.length > 0 && el("div.line.wrap", buttons));
}

/** @type {(m: {asked_by?: string, owner?: string, wanted: number}) => boolean} */
const isRequest = (m) => Boolean(m.asked_by) && !m.owner && !m.wanted;

/**
 * isSpare reports whether a model is only optional, or only in the model bucket, and nobody has requested it.
 * @param {API.Model} m
 * @returns {boolean}
 */
const isSpare = (m) => !m.templates && Boolean(m.optional_for || m.in_bucket) && m.state === "missing" && !m.wanted && !m.on_volume;

/** @type {(m: any) => HTMLElement[]} The buttons that a model's row offers without its menu. */
function nextSteps(m) {
  if (m.problem?.blocks) return m.problem.button?.card === "Models" ? [] : fixButtons(m.problem);
  return isSpare(m) || isRequest(m) ? [button("Download", { label: `Download ${m.name}`, acts: true, press: () => verbs.fetchModel(m) })] : [];
}

/** @type {(m: any) => HTMLElement} */
function statePill(m) {
  if (isSpare(m)) return pill("Optional", "none");
  if (m.state === "missing" && m.on_volume && !m.problem) return pill("On volume", "none");
  if (m.state === "missing" && m.wanted && !m.problem) return pill("Queued", "none");
  return pill(stateLabels[m.state] ?? upper(m.state), tones[m.state]);
}

function choices(m) {
  const item = (when, words, verb, options) => when && { words, run: () => verb(m), ...options };
  const read = m.copies.some((c) => c.sha256), under = ["coming", "waiting"].includes(m.state);
  const removable = !m.in_bucket || m.copies.length > 0 || m.wanted !== 0 || isRequest(m);
  return [
    item(true, "Details", verbs.details, { acts: false }),
    item(m.needs_consent, "Replace file", verbs.replaceModel),
    item(!under && !m.needs_consent && (m.link || m.in_bucket || read), m.state === "failed" ? "Retry download" : "Download to all GPU machines", verbs.fetchModel),
    item(under && !m.needs_consent, "Download first", verbs.first),
    item(!m.owner, "Download from a link", verbs.byLink),
    item(m.wanted !== 0 && !m.owner, "Cancel download", verbs.cancel),
    item(m.state === "removing", "Cancel removal", verbs.cancelRemoval),
    item(read, "Verify", verbs.verify),
    item((read || m.needs_consent) && ["damaged", "conflict", "unverified"].includes(m.state), "Accept file as is", verbs.accept),
    item(read && !m.keep, "Include in backups", verbs.keep),
    item(m.owner, "Share with everyone", verbs.share),
    removable && "-", isRequest(m) && m.on_volume ? item(true, "Decline request", verbs.decline) : item(removable, "Remove", verbs.remove, { danger: true }),
  ].filter(Boolean);
}

const rows = table("Models", [
  { head: "Model", cell: about },
  { head: "State", class: "tight large", cell: statePill },
  { head: "Actions", class: "tight", hide: true, cell: (m) => more(m.id, choices(m)) },
], { key: "id" });
rows.hidden = true;
const sum = el("span", "Loading…");

export const modelsCard = folded("Models", sum, [
  el("div.line.wrap.verdict",
    button("Download a model", { icon: "plus", acts: true, press: () => verbs.byLink() }),
    button("Download settings", { look: "plain", acts: true, press: () => verbs.terms() })),
  rows]);

const total = (models) => bytes(models.reduce((n, m) => n + m.size, 0));

function inAll(all) {
  if (!all.length) return "None yet";
  const spare = all.filter(unused);
  return joined([count(all.length, "model"), all.some((m) => m.size) && total(all), spare.length && `${total(spare)} unused`]);
}

/** @type {(models: any[]) => number | undefined} How much of a template's models has arrived: -1 if unknown, undefined unless one is downloading. */
function percentOf(models) {
  if (!models.some((m) => ["coming", "waiting"].includes(m.state))) return undefined;
  const arrived = (m) => (m.state === "coming" ? Math.max(0, ...m.copies.map((c) => c.have ?? 0)) : ["waiting", "missing", "failed"].includes(m.state) ? 0 : m.size);
  const add = (size) => models.reduce((n, m) => n + size(m), 0);
  return models.every((m) => m.size) ? Math.floor((100 * add(arrived)) / add((m) => m.size)) : -1;
}

/** gapOf is what the catalogue says of a template: how much is yet to be asked for, and of its licences. */
export function gapOf(template) {
  const its = known.models.filter((m) => m.templates?.includes(template));
  const gap = its.filter((m) => !m.wanted && !m.needs_link), absent = gap.filter((m) => !m.on_volume && ["missing", "damaged"].includes(m.state));
  return {
    fetch: gap.length > 0 && (absent.length && absent.every((m) => m.size) ? `Download ${total(absent)}` : "Download"),
    warning: its.find((m) => m.warning)?.warning, percent: percentOf(its), required: its.map((m) => m.name),
    optional: known.models.filter((m) => m.optional_for?.includes(template) && m.state === "missing" && !m.on_volume).map((m) => m.name),
  };
}

/** followModels keeps the models up to date while their card is in the page, and calls changed after each look. */
export async function followModels(changed) {
  for (const mine = ++turn; mine === turn && modelsCard.isConnected; await new Promise((done) => setTimeout(done, 1500))) {
    modelsCard.hidden = Boolean(view.head.via);
    if (document.hidden || modelsCard.hidden) continue;
    const [why, said] = await get("api/models"), place = (m) => (isSpare(m) ? Object.keys(tones).length : Object.keys(tones).indexOf(m.state));
    if (!why) known = said;
    rows.fill(known.models.toSorted((a, b) => place(a) - place(b)));
    rows.hidden = Boolean(why) || !known.models.length;
    sum.textContent = why || inAll(known.models);
    changed();
  }
}
