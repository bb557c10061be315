// Uploads: footage of many gigabytes, which goes on where it broke off.
import { getLatest, onWorkChange } from "../parts/changes.js";
import { $, act, button, el, icon, keep, link, toast } from "../parts/dom.js";
import { frame } from "../parts/frame.js";
import { post, withFilm } from "../parts/gate.js";
import { folderOf, myModels, readModels } from "../parts/models.js";
import { myPacks, readPacks } from "../parts/packs.js";
import { referenceButton } from "../parts/references.js";
import { send } from "../parts/send.js";
import { still } from "../parts/still.js";
import { clock, day, size } from "../parts/words.js";

const chosen = new Set(); // in this tab: { key, name, size, stop, id, have, waits, trouble }
let there = { files: [], unfinished: [] }, line = Promise.resolve(), keys = 0;
let limit = 8; // uploads shown, so that the models below stay within reach

function add([...files]) {
  const models = files.filter((f) => /\.(safetensors|ckpt|pth?|gguf)$/i.test(f.name));
  enqueue(files.filter((f) => !models.includes(f)));
  if (models.length) folderOf(models, (folder) => enqueue(models, folder));
}

function enqueue(files, folder) {
  for (const file of files) {
    const one = { key: ++keys, folder, name: file.name, size: file.size, have: 0, stop: new AbortController() };
    for (const old of chosen) if (old.trouble && old.name === one.name) chosen.delete(old);
    chosen.add(one);
    line = line.then(() => carry(file, one));
  }
  draw();
}

async function carry(file, one) {
  try {
    const { name } = await send(file, one.folder, (news) => draw(Object.assign(one, news)), one.stop.signal);
    chosen.delete(one);
    toast(`Uploaded ${name}. To use it in ComfyUI, press R there to refresh the file lists.`);
  } catch (e) {
    one.trouble = e.message;
  }
  await read().catch(draw);
}

async function cancel({ key, id }) {
  const one = [...chosen].find((c) => c.key === key);
  one?.stop.abort();
  chosen.delete(one);
  draw();
  if (id) await post(`uploads/${id}/cancel`, {});
  await read();
}

function words(u) {
  const far = `${size(u.have)} of ${size(u.size)}`;
  if (u.trouble) return u.trouble;
  if (!u.stop) return `Stopped at ${far}. Choose the same file again to resume.`;
  if (u.waits) return `Connection lost at ${far}. The upload will resume automatically.`;
  return u.have === u.size ? "Upload complete. Saving…" : far;
}

const coming = (u) => el("li", el("b", u.name),
  el("button.button", { type: "button", "aria-label": `Cancel ${u.name}`, onclick: () => act(cancel(u)) }, "Cancel"),
  el("span.meter", { style: { "--done": (100 * u.have) / (u.size || 1) } }, el("i")),
  el(u.trouble ? "p.refused" : "p.quiet", { role: u.trouble && "alert" }, words(u)));

/** @typedef {{id: string, name: string, kind: string, size: number, at: number, thumbnail?: string, file: {filename: string}}} Upload */

/** @type {Record<string, "image" | "video" | "audio">} */
const inputKinds = { picture: "image", film: "video", sound: "audio" };

/** @param {Upload} upload */
async function show(upload) {
  const { play } = await import("../parts/player.js"), all = there.files.filter((f) => inputKinds[f.kind]);
  play(all.find((f) => f.id === upload.id) ?? upload, null, {
    all: () => all, closed: () => {}, use: ({ media, frame }) => location.replace(newTakeAddress(media, frame)),
    actions: (one) => [one.kind === "picture" && referenceButton(one)],
  });
}

/** @type {(upload: Upload, frame?: number) => string} */
const newTakeAddress = ({ name }, frame) => withFilm(`film?${new URLSearchParams({ upload: name, ...(frame !== undefined && { frame }) })}`);

/** @param {Upload} f */
function stored(f) {
  const isMedia = Boolean(inputKinds[f.kind]), image = still(f);
  if (f.kind === "film") image.append(el("span.sort", icon("play")));
  return el("li",
    isMedia ? el("button.open", { type: "button", "aria-label": `Open ${f.name}`, onclick: () => act(show(f)) }, image) : image,
    el("b.cut", { title: f.name }, f.name), el("span.quiet.small", `${size(f.size)} · ${day(f.at)}, ${clock(f.at)}`),
    isMedia && link("New take from this", newTakeAddress(f), { "data-acts": true, "aria-label": `New take from this: ${f.name}` }));
}

function drawStored() {
  keep($("#stored"), there.files.slice(0, limit), "id", stored);
  $("#files").hidden = !there.files.length;
  $("#show-all").parentElement.hidden = there.files.length <= limit;
}

function draw() {
  const left = there.unfinished.filter((u) => ![...chosen].some((c) => c.id === u.id));
  keep($("#coming"), [...chosen, ...left.map((u) => ({ ...u, key: u.id }))], "key", coming);
}

async function read() {
  readModels();
  there = await getLatest("uploads");
  there.files = there.files.filter((f) => !f.frame); // My files lists extracted frames
  for (const f of there.files) Object.assign(f, { title: f.name, shot_title: "Uploads" }); // the player's heading
  drawStored();
  draw();
}

const picker = el("input", { type: "file", multiple: true, hidden: true, onchange: () => {
  add(picker.files);
  picker.value = "";
} });
frame("Uploads");
$("#main").replaceChildren(
  el("header.head", el("div", el("h1.far", "Uploads"), el("p.quiet", "Interrupted uploads resume automatically while this page is open."),
    el("p.quiet", "Classmates can't see an upload until you share a workflow that uses it. Your instructor and assistants can, in your takes or when they view your workspace."))),
  el("div.drop", { "data-acts": true }, el("p", "Drop footage, images, audio or models here."), picker,
    button("Choose files", { icon: "up", look: "main", press: () => picker.click() })),
  el("ul#coming.rows", { "aria-label": "Uploads in progress" }),
  el("section#files.stack", { hidden: true },
    el("div.line", el("h2.grow", "Recent uploads"), link("Manage files", "files", { look: "plain" })),
    el("ul#stored"),
    el("div.line", button("Show all", { id: "show-all", press: () => {
      limit = Infinity;
      drawStored();
    } }))),
  myModels, myPacks);
addEventListener("dragover", (e) => e.preventDefault());
addEventListener("drop", (e) => {
  e.preventDefault();
  add(e.dataTransfer.files);
});
addEventListener("beforeunload", (e) => [...chosen].some((c) => !c.trouble) && e.preventDefault());
const firstRead = act(read());
onWorkChange(["uploads"], () => firstRead.then(read));
readPacks();
