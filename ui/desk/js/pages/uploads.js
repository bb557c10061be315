// Uploads: footage of many gigabytes, which goes on where it broke off.
import { getLatest, onWorkChange } from "../parts/changes.js";
import { $, act, button, el, icon, keep, link, toast } from "../parts/dom.js";
import { frame } from "../parts/frame.js";
import { withFilm } from "../parts/gate.js";
import { folderOf, myModels, readModels } from "../parts/models.js";
import { myPacks, readPacks } from "../parts/packs.js";
import { referenceButton } from "../form/references.js";
import { still } from "../player/still.js";
import { isTitleCard } from "../parts/take-names.js";
import { UploadQueue, fileButton, onFiles } from "../parts/upload-queue.js";
import { clock, day, size } from "../parts/words.js";

const queue = new UploadQueue();
let there = { files: [] };
let limit = 8; // uploads shown, so that the models below stay within reach

function add(files) {
  const models = files.filter((f) => /\.(safetensors|ckpt|pth?|gguf)$/i.test(f.name));
  enqueue(files.filter((f) => !models.includes(f)));
  if (models.length) folderOf(models, (folder) => enqueue(models, folder));
}

function enqueue(files, folder) {
  const done = (name) => {
    toast(`Uploaded ${name}. To use it in ComfyUI, press R there to refresh the file lists.`);
    act(read());
  };
  for (const file of files) queue.add(file, done, folder);
}

/** @typedef {{id: string, name: string, kind: string, size: number, at: number, thumbnail?: string, file: {filename: string}}} Upload */

/** @type {Record<string, "image" | "video" | "audio">} */
const inputKinds = { picture: "image", film: "video", sound: "audio" };

/** @param {Upload} upload */
async function show(upload) {
  const { play } = await import("../player/player.js"), all = there.files.filter((f) => inputKinds[f.kind]);
  play(all.find((f) => f.id === upload.id) ?? upload, null, {
    all: () => all, closed: () => {}, use: ({ media, frame }) => location.replace(newTakeAddress(media, frame)),
    actions: (one) => ({ shown: [one.kind === "picture" && referenceButton(one)] }),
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

async function read() {
  readModels();
  there = await getLatest("uploads");
  there.files = there.files.filter((f) => !f.frame && !isTitleCard(f)); // My files lists these
  for (const f of there.files) Object.assign(f, { title: f.name, shot_title: "Uploads" }); // the player's heading
  drawStored();
  queue.showUnfinished(there.unfinished);
}

frame("Uploads");
$("#main").replaceChildren(
  el("header.head", el("div", el("h1.far", "Uploads"), el("p.quiet", "Interrupted uploads resume automatically while this page is open."),
    el("p.quiet", "Classmates can't see an upload until you share a workflow that uses it. Your instructor and assistants can, in your takes or when they view your workspace."))),
  el("div.drop", { "data-acts": true }, el("p", "Drop footage, images, audio or models here."),
    fileButton("Choose files", { icon: "up", look: "main" }, add, { multiple: true })),
  queue.node,
  el("section#files.stack", { hidden: true },
    el("div.line", el("h2.grow", "Recent uploads"), link("Manage files", "files", { look: "plain" })),
    el("ul#stored"),
    el("div.line", button("Show all", { id: "show-all", press: () => {
      limit = Infinity;
      drawStored();
    } }))),
  myModels, myPacks);
onFiles(add);
const firstRead = act(read());
onWorkChange(["uploads"], () => firstRead.then(read));
readPacks();
