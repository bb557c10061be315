// One's own models, on the page of uploads.
import { button, dialog, el, keep, toast } from "./dom.js";
import { get, post } from "./gate.js";
import { size } from "./words.js";

let folders = ["loras"], soon = 0;
const list = el("ul.rows");

const kinds = () => el("select", folders.map((value) => el("option", { selected: value === "loras" }, value)));

async function change(path, body) {
  const said = await post(path, body).catch((e) => void toast(e.message, null, "bad"));
  if (said) toast(said.words);
  readModels();
  return Boolean(said);
}

/** folderOf asks what kind of model some files are, and calls then with ComfyUI's folder for it. */
export function folderOf(files, then) {
  const folder = kinds();
  dialog({
    title: "What kind of model is this?", yes: "Upload",
    body: [el("p", files.map((f) => f.name).join(", ")), el("label", "Folder", folder)], do: () => then(folder.value),
  });
}

function byLink() {
  const link = el("input", { type: "url", autofocus: true }), folder = kinds(), name = el("input", { placeholder: "Use the name from the link" });
  folder.prepend(el("option", { value: "" }, "Detect from the link"));
  folder.value = "";
  dialog({
    title: "Add a model from a link", yes: "Add",
    body: [el("p", "Paste the address of the model's page on Hugging Face or Civitai, or a public link to a .safetensors file."),
      el("label", "Link", link), el("label", "Folder", folder), el("label", "File name (optional)", name)],
    do: () => change("models", { link: link.value, folder: folder.value, name: name.value }),
  });
}

const remove = (m) => dialog({
  title: `Remove ${m.name}?`, yes: "Remove", danger: true, body: el("p", "Jobs that use this model will fail."),
  do: () => change("models/remove", m),
});

const ready = (m) => ["verified", "unverified", "checking"].includes(m.state);

function words(m) {
  if (ready(m)) return "Ready";
  return m.state && m.state !== "missing" ? m.words : "Waiting to be copied to a GPU machine";
}

const row = (m) => el("li", el("b", m.name), button("Remove", { acts: true, label: `Remove ${m.name}`, press: () => remove(m) }),
  el(m.state === "failed" ? "p.refused" : "p.quiet", `${m.folder} · ${size(m.size)} · ${words(m)}`));

export const myModels = el("section.stack",
  el("div.line", el("h2.grow", "My models"), button("Add from link", { icon: "link", acts: true, press: byLink })),
  el("p.quiet", "Your own LoRAs and checkpoints (.safetensors files). Classmates can't see them, but your instructor can."), list);

/** readModels brings the list up to date, and again as long as one is on its way. */
export async function readModels() {
  const said = await get("models").catch(() => null);
  clearTimeout(soon);
  if (!said?.models.every(ready)) soon = setTimeout(readModels, 3000);
  if (!said) return;
  folders = said.folders;
  keep(list, said.models.map((m) => ({ ...m, key: `${m.folder}/${m.name}` })), "key", row);
}
