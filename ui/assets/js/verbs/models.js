// What the instructor does with model files.
import { el } from "../dom.js";
import { get } from "../feed.js";
import { dialog } from "../parts/dialog.js";
import { toast } from "../parts/toast.js";
import { workflowTitle } from "../status.js";
import { view } from "../store.js";
import { bytes, upper } from "../words.js";
import { ask, can } from "./do.js";
import { field, formDialog } from "./form.js";

async function send(verb, action, words) {
  const answer = await ask({ verb, ...action }, "api/models");
  if (answer) toast(words);
  return Boolean(answer);
}

const one = (verb, words, more) => can((m) => send(verb, { names: [m.id], ...more }, words(m.name)));

/** @typedef {API.Model} Model */

/**
 * outcome says truthfully what a request to download some models has led to so far.
 * @param {Model[]} models
 * @param {string} subject How the sentence refers to them.
 * @returns {string}
 */
function outcome(models, subject) {
  const some = (...states) => models.some((m) => states.includes(m.state));
  if (some("conflict")) return "Two different models have the same name. See Models on the Templates page for the fix.";
  if (some("coming", "waiting")) return `Downloading ${subject}…`;
  if (models.some((m) => m.state === "missing" && m.wanted)) return `${upper(subject)} will be downloaded when a GPU machine connects.`;
  if (some("missing", "failed", "damaged")) return `Couldn't download ${subject}. See Models on the Templates page for the reason.`;
  if (some("checking")) return `Checking that every GPU machine has ${subject}…`;
  return `Every connected GPU machine already has ${subject}.`;
}

/**
 * download requests models and reports the outcome.
 * @param {object} action The body of POST api/models.
 * @param {string} [subject] By default the one model in the answer, which a link may have named.
 * @returns {Promise<Model[] | undefined>} The models that still need a link; undefined if the request was refused.
 */
async function download(action, subject) {
  const models = (await ask(action, "api/models"))?.models;
  if (!models) return undefined;
  subject ??= `the model ${models[0].name}`;
  const linked = models.filter((m) => !m.needs_link), unlinked = models.filter((m) => m.needs_link);
  if (!unlinked.length) toast(outcome(linked, subject));
  else if (linked.some((m) => ["coming", "waiting"].includes(m.state))) toast("Downloading the models that have links…");
  return unlinked;
}

/**
 * downloadOrAsk is download, followed by the dialog for the first model that needs a link.
 * @param {object} action
 * @param {string} subject
 */
async function downloadOrAsk(action, subject) {
  const unlinked = await download(action, subject);
  if (unlinked?.length) byLink(unlinked[0]);
}

/** @type {(id: string) => {id: string, name: string}} id is FOLDER/FILE. */
export const modelOf = (id) => ({ id, name: id.slice(id.indexOf("/") + 1) });

export const fetchModel = can((m) => downloadOrAsk({ verb: "fetch", names: [m.id] }, `the model ${m.name}`));
export const first = one("fetch", (name) => `Moved ${name} to the front of the download queue.`, { first: true });
export const cancel = one("cancel", (name) => `Cancelled the download of ${name}.`);
export const cancelRemoval = one("cancel", (name) => `Cancelled the removal of ${name}.`);
export const decline = one("rm", (name) => `Declined the request. Your ${name} stays on the shared volume.`);
export const verify = one("verify", (name) => `Verifying ${name}…`);
export const accept = one("accept", (name) => `Accepted ${name} as is.`);
export const keep = one("keep", (name) => `${name} will be included in backups.`);
export const share = one("share", (name) => `Shared ${name} with everyone.`);
export const prefetch = can((name) => downloadOrAsk({ verb: "prefetch", names: [name] }, `the models for ${workflowTitle(view, name)}`));
export const prefetchAll = can(() => downloadOrAsk({ verb: "prefetch" }, "the template models"));

const replacing = "A corrupt or incomplete file is overwritten. A valid file is kept beside the new one, with .replaced added to its name.";

export const replaceModel = can((m) => dialog({
  title: `Replace ${m.name}?`, yes: "Replace file", danger: true,
  body: [el("p", "A new download will take the place of your file, also for other programs that use it."), el("p", replacing)],
  do: async () => {
    await fetchModel(m);
    return true;
  },
}));

export const remove = can((m) => dialog({
  title: `Remove ${m.name}?`, yes: "Remove", danger: true,
  body: [
    el("p", `The file will be deleted from every GPU machine${m.on_volume ? " and from your shared volume, where other programs may use it" : ""}.`),
    el("p", m.breaks || "No template or recent job uses it."), m.in_bucket && el("p", "The copy in your model bucket stays."),
  ],
  do: () => send("rm", { names: [m.id], force: true }, `Removing ${m.name}…`),
}));

const kinds = ["loras", "checkpoints", "diffusion_models", "text_encoders", "vae", "controlnet", "upscale_models"];

/** @type {(id: string) => Promise<unknown>} Offers the links that are in conflict, or else asks for a new one. */
export async function chooseLink(id) {
  const model = (await get("api/models"))[1].models?.find((/** @type {Model} */ m) => m.id === id);
  return model?.links?.length > 1 ? byLink(model, model.links) : byLink(model ?? modelOf(id));
}

/** byLink fetches a new model, or one that is known from another place. With links, it offers those instead of an empty field. */
export const byLink = can((m, /** @type {string[]=} */ links) => {
  const choice = (/** @type {string} */ value) =>
    el("label.choice.model", el("input", { type: "radio", name: "link", required: true, value, checked: value === m.link_in_use }), value,
      value === m.link_in_use && m.copies.length > 0 && el("small", "Keeps the file that the workshop already has"));
  const link = links ? el("div.stack", { role: "radiogroup", "aria-label": "Link" }, links.map(choice))
    : el("label", "Link", el("input", { type: "url", required: true, autofocus: true }));
  const folder = el("input", { list: "model-folders", placeholder: "Detect from the link" });
  const name = el("input", { placeholder: "Use the name from the link" }), sum = el("input", { pattern: "[0-9a-fA-F]{64}" });
  dialog({
    title: links ? `Choose a link for ${m.name}` : m?.needs_link ? `Add a link for ${m.name}` : m ? `Download ${m.name}` : "Download a model",
    yes: links ? "Use this link" : "Download",
    body: [
      links && m.conflict && el("p", `${upper(m.conflict)}.`),
      el("p", links ? "Every template will use the file at this link." : "Paste the address of the model's page on Hugging Face or Civitai, or a direct link to the file."),
      m?.on_volume && el("p", `If the download differs, it replaces the file on your shared volume. ${replacing}`),
      link,
      !m && [el("label", "Folder (optional)", folder), el("label", "File name (optional)", name)],
      el("label", "SHA-256 checksum (optional)", sum),
      el("datalist#model-folders", kinds.map((value) => el("option", { value }))),
    ],
    do: async (box) => {
      if (![...box.querySelectorAll("input")].every((input) => input.reportValidity())) return false;
      const { value } = link.querySelector(":checked, [type=url]");
      const action = { verb: "fetch", names: [m?.id ?? `${folder.value.trim()}/${name.value.trim()}`], link: value, sha256: sum.value };
      return Boolean(await download(action));
    },
  });
});

const checksumSources = {
  hub: "from the download site", template: "from a template", instructor: "entered by the instructor", upload: "calculated on upload", machine: "calculated from the first copy of the file",
};

export function details(m) {
  const out = (href, words = href) => el("a", { href, target: "_blank", rel: "noreferrer" }, words);
  const rows = [
    ["Folder", m.folder],
    ["Size", m.size > 0 && bytes(m.size)],
    ["SHA-256", m.sha256 && `${m.sha256} (${checksumSources[m.sha256_from] ?? "source unknown"})`],
    ["Link", m.link],
    ["Licence", m.licence.link && [out(m.licence.link, m.licence.name || "View model page"), m.licence.gated && " (you must request access)"]],
    ["In backups", upper(m.backup)],
    ...m.copies.map((c) => [`On ${c.name}`, [upper(c.words), c.sha256 && c.sha256 !== m.sha256 && `. This copy's checksum is ${c.sha256}`]]),
  ];
  const row = ([name, words]) => el("div", el("dt", el("b", name)), el("dd", words || "Unknown"));
  dialog({ title: m.name, wide: true, body: el("dl.stack.model", rows.map(row)) });
}

export const terms = can(() => formDialog({
  form: "downloads", title: "Download settings",
  body: () => [
    field("Workshop country (two-letter code)", "country", { maxlength: 2, placeholder: "DE", autofocus: true }),
    el("label.inline", el("input", { type: "checkbox", name: "commercial" }), "Work from this workshop will be used commercially"),
    el("p.quiet", "Models are flagged if their licence is known to restrict commercial use or exclude your country. Other models may also have restrictions, so always read the licence."),
    field("Speed limit per machine in MB/s (leave blank for no limit)", "limit"),
  ],
}));
