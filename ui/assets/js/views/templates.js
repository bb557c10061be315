// The Templates page, and templates' titles and thumbnails for other pages.
import { el } from "../dom.js";
import { button } from "../parts/button.js";
import { fill, more, section } from "../parts/card.js";
import { pill } from "../parts/pill.js";
import { listGpus } from "../status.js";
import { view } from "../store.js";
import { at, headers } from "../tab.js";
import { field, formDialog } from "../verbs/form.js";
import { prefetch } from "../verbs/models.js";
import { addLinkButton, followModels, gapOf, modelsCard } from "./models.js";

/** @typedef {{ name: string, title?: string, thumbnail?: string }} Template */

/** @type {(name: string) => string} */
export const titleOf = (name) => view.templates.find((/** @type {Template} */ t) => t.name === name)?.title || name;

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
  const frame = el("span.thumbnail", { title: id ? null : "Run a rehearsal to create a thumbnail" });
  if (!id) return frame;
  if (!loaded.has(id)) loaded.set(id, download(id));
  loaded.get(id)?.then((src) => frame.append(el("img", { src, alt: "" })), () => loaded.delete(id));
  return frame;
}

/** @type {(template: Template) => unknown} */
export const editTitle = ({ name }) => formDialog({
  form: "template-title", target: name, title: "Edit template title",
  body: () => [
    field("Title", "title", { maxlength: 80, autofocus: true }),
    el("p.quiet.small", `Participants see this title in ComfyUI and on their desk. Leave it blank to use one based on the file name, ${name}.json.`),
  ],
});

export const title = "Templates";

const list = el("ul.list");

/** @param {HTMLElement} main */
export function mount(main) {
  main.replaceChildren(el("div.page", section("Templates", list), modelsCard));
  draw();
  followModels(draw);
}

export function draw() {
  fill(list, view.templates.map((t) => ({ ...t, ...gapOf(t.name), names: listGpus(view, t.runs) })), "name", template, "No templates.");
}

function template(t) {
  const lacks = !t.conflict && (t.lacks || t.damaged || !t.runs.length);
  const optional = t.optional.length > 0 && el("span.sub", `Optional, not downloaded: ${t.optional.join(", ")}`);
  const line = (words, state) => el("li.template", thumbnail(t),
    el("div.grow", el("b", t.title || t.name), el("span.sub", t.name), el("span.sub", words, t.warning && `. ${t.warning}`, optional)),
    el("div.line.wrap", t.no_link && addLinkButton(t.no_link[0]),
      lacks && t.fetch && button(t.fetch, { label: `${t.fetch} for ${t.name}`, acts: true, press: () => prefetch(t.name) }), state,
      more(t.name, [{ words: "Edit title", run: () => editTitle(t) }])));
  if (t.conflict) return line(`${t.conflict.name}: ${t.conflict.conflict}`, pill("Conflict", "bad"));
  if (t.no_link) return line(`No download link for ${t.no_link.map((id) => id.split("/").pop()).join(", ")}`, pill("Can't run", "hold"));
  if (!t.runs.length) return line(t.lacks ? `Missing: ${t.lacks}` : "No GPU has connected yet", pill("Can't run", "hold"));
  if (t.damaged) return line(`A copy of ${t.damaged} is corrupt`, pill("Corrupt", "bad"));
  const state = t.warning ? pill("Check licence", "hold") : pill("Ready", "go", { icon: "check" });
  const where = t.names ? `Runs on ${t.names}` : "A previous GPU had everything it needs";
  return line(`${where}${t.lacks ? `. Other GPUs are missing ${t.lacks}` : ""}`, state);
}
