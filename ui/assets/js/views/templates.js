// The Templates page, and templates' thumbnails for other pages.
import { el } from "../dom.js";
import { icon } from "../icons.js";
import { button } from "../parts/button.js";
import { fill, more, section } from "../parts/card.js";
import { conditionTone, guidance, summary } from "../parts/condition.js";
import { pill } from "../parts/pill.js";
import { progress } from "../parts/progress.js";
import { listGpus } from "../status.js";
import { view } from "../store.js";
import { at, headers } from "../tab.js";
import { can } from "../verbs/do.js";
import { field, formDialog } from "../verbs/form.js";
import { prefetch } from "../verbs/models.js";
import { prepareTemplates } from "../verbs/prepare.js";
import { rehearse } from "../verbs/rehearse.js";
import { addTemplate } from "../verbs/template-catalogue.js";
import { editForm } from "../verbs/template-form.js";
import * as verbs from "../verbs/templates.js";
import { joined } from "../words.js";
import { fixButtons } from "./fixes.js";
import { followModels, gapOf, modelsCard } from "./models.js";
import { fasterNotice, passesHint, refreshSpeeds, speedOf, speedWords } from "./template-speed.js";

/** @typedef {API.Template} Template */

/** @type {Map<string, Promise<string>>} Object URLs by checksum: an <img> can't send the tab's credentials. */
const loaded = new Map();

/** @type {(id: string) => Promise<string>} */
async function download(id) {
  const answer = await fetch(at(`api/template/thumbnail?id=${id}`), { headers: headers() });
  if (!answer.ok) throw new Error(`HTTP ${answer.status}`);
  return URL.createObjectURL(await answer.blob());
}

/** @type {(template: Template) => HTMLElement} An empty frame until the template has passed a rehearsal. */
export function thumbnail({ thumbnail: id }) {
  const frame = el("span.thumbnail", { title: id ? null : "Rehearse to create a thumbnail" });
  if (!id) return frame;
  if (!loaded.has(id)) loaded.set(id, download(id));
  loaded.get(id)?.then(
    (src) => frame.append(el("img", { src, alt: "" })),
    () => loaded.delete(id),
  );
  return frame;
}

/** @type {(template: Template) => unknown} */
const editTitle = ({ name }) =>
  formDialog({
    form: "template-title",
    target: name,
    title: "Edit template title",
    body: () => [
      field("Title", "title", { maxlength: 80, autofocus: true }),
      el(
        "p.quiet.small",
        `Participants see this title in ComfyUI and on the Film page. Leave it blank to use one based on the file name, ${name}.json.`,
      ),
    ],
  });

export const title = "Templates";

const list = el("ul.list", { "aria-label": "Templates" });
const footnote = el("p.quiet.pad");

const card = section(
  "Templates",
  [list, footnote],
  button("Add a template", { icon: "plus", look: "main", acts: true, press: addTemplate }),
);
const dropZone = el("div.page.drop-zone", { ondragover: drag, ondragleave: drag, ondrop: drag }, card, modelsCard);

/** @type {(e: DragEvent) => void} The whole page accepts files, so that a near miss doesn't open one in the browser. */
function drag(e) {
  if (!e.dataTransfer?.types.includes("Files")) return;
  e.preventDefault();
  dropZone.toggleAttribute("data-over", e.type === "dragover");
  if (e.type === "drop") verbs.addTemplateFiles([...e.dataTransfer.files]);
}

/** @param {HTMLElement} main */
export function mount(main) {
  main.replaceChildren(dropZone);
  refreshSpeeds(draw, true);
  draw();
  followModels(draw);
}

/** @type {string[] | null} The order that was last sent, until the server shows it. Quick moves build on it. */
let sentOrder = null;
let sending = Promise.resolve();

/** @returns {Template[]} */
function ordered() {
  const names = view.templates.map((/** @type {Template} */ t) => t.name),
    sent = sentOrder;
  if (!sent) return view.templates;
  if (String(names) === String(sent) || String(names.toSorted()) !== String(sent.toSorted())) sentOrder = null;
  return view.templates.toSorted((/** @type {Template} */ a, /** @type {Template} */ b) => sent.indexOf(a.name) - sent.indexOf(b.name));
}

const move = can((/** @type {string} */ name, /** @type {number} */ by) => {
  const names = ordered().map((t) => t.name),
    from = names.indexOf(name);
  if (!names[from + by]) return;
  names.splice(from + by, 0, ...names.splice(from, 1));
  sentOrder = names;
  draw();
  sending = sending.then(async () => {
    if (await verbs.setOrder(names)) return;
    sentOrder = null;
    draw();
  });
});

export function draw() {
  const all = ordered();
  refreshSpeeds(draw);
  const rows = all.map((t, i) => ({
    ...t,
    ...gapOf(t.name),
    ...speedFields(t),
    names: listGpus(view, t.runs),
    first: !i,
    last: !all[i + 1],
  }));
  fill(list, rows, "name", template, "No templates.");
  footnote.textContent = all.some((t) => t.source === "example")
    ? "These built-in examples disappear when you add your first template."
    : "Participants see templates in this order. You can drop workflow files here.";
}

/** @type {(t: Template) => object} Omits the counterpart's file, because rows are compared as JSON at every update. */
function speedFields({ name }) {
  const speed = speedOf(name),
    faster = speed?.faster && { ...speed.faster, file: undefined };
  return {
    speed: { ...speed, faster },
    rival: faster?.source === "workshop" && view.templates.find((/** @type {Template} */ t) => t.name === faster.name),
  };
}

/** @type {(t: Template & { rival?: Template }) => HTMLElement} The next step towards the faster version. rival is that version, if it has been added. */
function fasterButton(t) {
  const { rival } = t,
    offer = (/** @type {string} */ words, /** @type {() => unknown} */ press) =>
      button(words, { label: `${words}: ${t.title}`, acts: true, press: can(press) });
  if (!rival) return offer("Add the faster version", () => speedOf(t.name)?.faster?.file && verbs.addFaster(speedOf(t.name).faster, t));
  if (rival.hidden) return offer("Show the faster version", () => verbs.setHidden(rival, false));
  return t.default
    ? offer("Make the faster version the default", () => verbs.setDefault(rival))
    : offer("Hide the slow version", () => verbs.setHidden(t, true, downloadsContinue));
}

const downloadsContinue = " Any queued downloads for it continue, unless you cancel them under Models.";

/** @type {(t: any) => boolean} Whether a template has a problem to fix, rather than a step still to come. */
const isFaulty = ({ problem }) =>
  Boolean(problem?.blocks || ["rehearsal-failed", "rehearsal-flat", "template-scripts-blocked"].includes(problem?.code));

/** @type {(t: any) => [string, HTMLElement]} A sentence and a pill. t is a Template with its gapOf. */
function statusOf(t) {
  const { problem } = t,
    tone = problem && conditionTone(problem);
  if (t.hidden) return ["Participants can't see this template.", pill("Hidden")];
  if (problem?.blocks)
    return [
      summary(problem),
      t.runs.length ? pill("Needs attention", tone) : tone === "none" ? pill("Not ready yet") : pill("Can't run", "bad"),
    ];
  if (t.percent !== undefined)
    return [t.percent < 0 ? "Downloading its models…" : `Downloading its models: ${t.percent}%`, pill("Downloading")];
  if (problem) return [summary(problem), pill(problem.short, isFaulty(t) || problem.code === "template-not-prepared" ? tone : "none")];
  if (!t.runs.length) return [t.lacks ? `Missing: ${t.lacks}` : "No GPU has connected yet.", pill("Can't run", "bad")]; // from an older server
  if (t.paid_only && view.paid_workers.some((w) => t.runs.includes(w.id)))
    return ["Calls a paid service, and needs no GPU. Rehearsals skip it, so try it in My ComfyUI.", pill("Ready", "go", { icon: "check" })];
  const where = t.names ? `Runs on ${t.names}.` : "A previous GPU had everything it needs.";
  if (t.proven === "skipped") return [`${where} The rehearsal skipped this template, so try it in My ComfyUI.`, pill("Skipped")];
  return [`${where}${t.proven ? " Passed its rehearsal." : ""}`, pill("Ready", "go", { icon: "check" })];
}

/** @type {(t: any) => HTMLElement[]} The page's own download button also shows the size. */
function nextSteps(t) {
  const fixes = isFaulty(t) ? fixButtons(t.problem) : [];
  if (!t.fetch || t.problem?.subject?.model || (t.runs.length && !t.lacks)) return fixes;
  const download = button(t.fetch, { label: `${t.fetch} for ${t.name}`, acts: true, press: () => prefetch(t.name) });
  return t.problem?.button?.action === "download-models" ? [download] : [...fixes, download];
}

/** @type {(t: any) => [string, string]} What the Film page lacks for a template, and the button that prepares it. */
function preparation({ hidden, capture, problem }) {
  const explained = problem?.button?.action === "prepare-templates";
  if (hidden || !capture) return ["", ""];
  return (
    {
      "needs-nodes": ["Once a GPU has its nodes, your browser has to prepare it for the Film page.", ""],
      "due": [explained ? "" : "Participants can't queue it from the Film page until your browser has prepared it.", "Prepare"],
      "outdated": ["ComfyUI's frontend or a node pack has changed. The Film page still uses the earlier preparation.", "Prepare again"],
      "done": capture.detail && [`The Film page keeps its earlier preparation, because ${capture.detail}.`, "Prepare again"],
      "failed": [`Participants can only queue it from ComfyUI, because ${capture.detail}.`, "Prepare again"],
    }[capture.state] || ["", ""]
  );
}

/** @type {Record<string, string>} */
const sources = {
  added: "Added by you",
  replaced: "Replaces a file in the templates folder",
  folder: "From the templates folder",
  example: "Built-in example",
};

/** @type {(t: Template & { first: boolean, last: boolean }) => unknown[]} */
const actions = (t) => [
  { words: "Edit title", run: () => editTitle(t) },
  { words: "Edit form", run: () => editForm(t) },
  !t.hidden && { words: "Make default", run: () => verbs.setDefault(t) },
  t.default && { words: "Choose default automatically", run: () => verbs.setDefault() },
  { words: t.hidden ? "Show to participants" : "Hide from participants", run: () => verbs.setHidden(t, !t.hidden) },
  { words: "Rehearse", run: () => rehearse([t.name]) },
  !t.first && { words: "Move up", run: () => move(t.name, -1) },
  !t.last && { words: "Move down", run: () => move(t.name, 1) },
  "-",
  { words: "Replace with a file", run: () => verbs.chooseFiles(t.name) },
  { words: "Replace from My ComfyUI", run: () => verbs.addFromComfyUI(t.name) },
  ["added", "replaced"].includes(t.source ?? "") && { words: "Remove", danger: true, run: () => verbs.removeTemplate(t) },
];

/** @type {(t: any) => HTMLElement} t is a Template with its gapOf. */
function template(t) {
  const [words, state] = statusOf(t);
  const [unprepared, prepare] = preparation(t);
  const slow = !t.hidden && t.speed.faster;
  const licence = !t.hidden && t.warning && pill("Check licence", "hold");
  const purpose = t.purpose || (t.makes && `Makes ${t.makes === "image" ? "images" : t.makes}`);
  const paid = t.paid && "Paid: each participant needs their own Comfy.org key";
  const prepareButton = prepare && button(prepare, { label: `${prepare}: ${t.title}`, acts: true, press: () => prepareTemplates(t.name) });
  const [nextStep, ...laterSteps] = [...nextSteps(t), prepareButton].filter(Boolean);
  const facts = [
    !isFaulty(t) && words,
    unprepared,
    t.warning,
    speedWords(t.speed),
    t.speed.passes > t.speed.steps && passesHint,
    t.required.length > 0 && `Models: ${t.required.join(", ")}`,
    t.optional.length > 0 && `Optional, not downloaded: ${t.optional.join(", ")}`,
    joined([sources[t.source], t.name, ...(t.licences ?? [])]),
  ];
  const heading = el(
    "summary",
    icon("down"),
    thumbnail(t),
    el("span.grow", el("b", t.title || t.name), el("span.sub", isFaulty(t) ? words : joined([purpose, paid]))),
    el("span.line.wrap", t.default && pill("Default", "call", { icon: "star" }), slow && pill("Slow version"), licence, state),
  );
  const details = el(
    "div.stack",
    isFaulty(t) && guidance(t.problem),
    laterSteps.length > 0 && el("div.line.wrap", laterSteps),
    slow && fasterNotice(t.speed, fasterButton(t)),
    facts.map((fact) => fact && el("span.sub", fact)),
  );
  return el(
    "li.template",
    { "data-hidden": t.hidden },
    el("details.row-fold", heading, details),
    nextStep && el("div.line", nextStep),
    more(t.name, actions(t)),
    t.percent !== undefined && progress(t.percent, `Models for ${t.title}`, "go"),
  );
}
