// Templates' titles and thumbnails, for the lists that show them.
import { el } from "../dom.js";
import { view } from "../store.js";
import { at, headers } from "../tab.js";
import { field, formDialog } from "../verbs/form.js";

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
