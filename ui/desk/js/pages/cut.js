// Cut: the participant's clips in order, trimmed and played straight through.
import { Bin } from "../cut/cut-bin.js";
import { CommentList } from "../cut/cut-comments.js";
import { Editor } from "../cut/cut-editor.js";
import { FinishBar } from "../cut/cut-finish-bar.js";
import { placeFinish } from "../cut/cut-finish.js";
import { Inspector } from "../cut/cut-inspector.js";
import { onKey, shortcuts } from "../cut/cut-keys.js";
import { drawNotices } from "../cut/cut-notices.js";
import { CutStore } from "../cut/cut-store.js";
import { fps, layOut } from "../cut/cut-timeline.js";
import { Toolbar } from "../cut/cut-toolbar.js";
import { Track } from "../cut/cut-track.js";
import { CutVideo } from "../cut/cut-video.js";
import { onWorkChange } from "../parts/changes.js";
import { $, act, button, el, link, toast } from "../parts/dom.js";
import { frame } from "../parts/frame.js";
import { withFilm } from "../parts/gate.js";
import { isUnplayed, markPlayed } from "../parts/played.js";
import { starTakes } from "../parts/unstarred.js";
import { UploadQueue, fileButton, onFiles } from "../parts/upload-queue.js";
import { Viewer } from "../player/viewer.js";

const page = el("div.editor"),
  notices = el("div#notices.stack");
const cut = new CutStore(draw);
const viewer = new Viewer(page, { continuous: true, onChange: drawPosition, shortcuts: () => shortcuts }),
  { film } = viewer;
const video = new CutVideo(viewer.stage);
const editor = new Editor(cut, film, drawSelection);
const uploads = { picture: new UploadQueue(), sound: new UploadQueue() };
const [audioInput, audioButton] = fileButton("Upload audio", { icon: "sound" }, addFiles, {
  accept: "audio/*,.mp3,.m4a,.wav,.aif,.aiff,.caf,.mp4,.mov,.webm",
});
const toolbar = new Toolbar(editor);
const track = new Track(editor, inspect);
const bin = new Bin(editor, track, [audioInput, audioButton]);
const inspector = new Inspector(editor);
const finishBar = new FinishBar(editor, () => audioInput.click());
const commentList = new CommentList((position) => editor.seek(position));
const inspectors = { clip: inspector.node, sound: finishBar.sound, fades: finishBar.fades };
const paneTabs = ["Edit", "Add", "Comments"].map((name) =>
  el("button", { type: "button", value: name, "data-acts": name === "Add", onclick: () => showPane(name) }, name),
);
const useNewest = button("Use each shot's newest take", {
  look: "main",
  acts: true,
  press: () => act(starTakes(cut.unstarred).then(refresh)),
});
let drawn = "",
  inspected;

/** @type {(files: File[], event?: Event) => void} Uploads files. Audio becomes the soundtrack, and the others become clips. */
function addFiles(files, event) {
  if (editor.readOnly) return toast(cut.viewing ? "Go back to your current cut to add files." : "This course has ended.", null, "bad");
  const next = event instanceof DragEvent ? cut.version.clips[track.dropIndex(event)] : undefined;
  for (const file of files) {
    const queue = !event || file.type.startsWith("audio/") ? uploads.sound : uploads.picture;
    queue.add(file, (name) => editor.useUpload(name, next, queue === uploads.sound));
  }
}

/** @param {string} name A phone has room for one pane under the timeline. */
function showPane(name) {
  page.dataset.pane = name;
  for (const tab of paneTabs) tab.ariaPressed = String(tab.value === name);
}

/** @type {(selection: Editor["selection"], click: MouseEvent) => void} Shows the controls for a part of the timeline. */
function inspect(selection, click) {
  editor.select(selection);
  showPane("Edit");
  if (selection === "sound" && !cut.version.soundtrack && !editor.readOnly) finishBar.choose.click();
  else if (!click.detail) {
    const field = $("input", inspectors[selection]); // The keyboard would otherwise have to go back for it.
    field.focus();
    field.select();
  }
}

function draw() {
  const { version, sources, state, viewing } = cut,
    next = layOut(version.clips, sources, cut.format),
    comments = viewing ? [] : cut.comments;
  next.finish = placeFinish(next, version, cut.sounds);
  Object.assign(page.dataset, { state, shots: next.clips.length });
  page.style.setProperty("--shape", String(next.width / next.height));
  for (const node of [bin.node, ...Object.values(inspectors)]) node.inert = Boolean(viewing);
  useNewest.hidden = !cut.unstarred.length || editor.readOnly;
  track.draw(next, comments);
  if (drawn !== (drawn = JSON.stringify(next))) {
    // saving and refreshing must not interrupt playback
    const { playing, speed } = film;
    editor.timeline = next;
    video.load(next);
    viewer.attach(/** @type {any} */ ({ video, head: Promise.resolve({ fps: fps(next.rate) }) }));
    film.fps = fps(next.rate);
    film.go(film.frame);
    if (playing) film.play(speed);
  }
  commentList.draw(comments, next.rate);
  paneTabs.at(-1).dataset.count = comments.length || "";
  inspected = undefined;
  drawPosition();
  toolbar.draw();
  finishBar.draw();
  bin.draw();
  drawNotices(notices, editor);
}

function drawPosition() {
  track.show(film.frame);
  commentList.show(film.frame);
  if (film.playing && isUnplayed(editor.clip?.source)) {
    markPlayed(editor.clip.source);
    draw();
  }
  if (editor.clip && editor.clip === inspected) return;
  inspected = editor.clip;
  page.toggleAttribute("data-draft", Boolean(inspected?.source?.draft));
  inspector.draw();
}

function drawSelection() {
  page.dataset.selection = editor.selection;
  for (const [name, node] of Object.entries(inspectors)) node.hidden = name !== editor.selection;
}

/** Picks up new takes, deleted ones, and changes from another tab. */
async function refresh() {
  await editor.untilIdle();
  const revision = cut.revision;
  if ((await cut.load()) && revision !== cut.revision) toast("Your cut was updated from another tab or device.");
}

frame("Cut");
viewer.stage.append(
  el(
    "div.stage-empty",
    el("h2", "Start your cut"),
    el("p.quiet", "Select a take to add it, or drop your own footage and audio here."),
    useNewest,
    link("Star your best takes", withFilm("film"), { icon: "star" }),
  ),
);
for (const [name, { node }] of Object.entries(uploads)) track.node.append(Object.assign(node, { id: `${name}-uploads` }));
page.append(toolbar.node, notices, el("div.pane-tabs.panes", paneTabs), bin.node, viewer.node, commentList.node);
page.append(...Object.values(inspectors), track.node);
showPane("Edit");
drawSelection();
$("#main").replaceChildren(page);
// After a click on a button, Space still plays the cut instead of pressing that button again.
document.addEventListener("click", (event) => {
  const clicked = event.detail ? "main :is(button, [type=checkbox])" : "main [type=checkbox]:not(:focus-visible)"; // or its label
  if (document.activeElement.matches(clicked)) viewer.node.focus({ preventScroll: true });
});
document.addEventListener("keydown", (event) => onKey(event, editor, viewer));
addEventListener("beforeunload", (event) => cut.state !== "saved" && event.preventDefault());
onFiles(addFiles);
const firstLoad = cut.load();
onWorkChange(["takes", "films", "uploads", "shares", "failures"], () => firstLoad.then(refresh, refresh));
try {
  await firstLoad;
} catch (error) {
  toolbar.summary.textContent = error.message;
}
document.addEventListener("visibilitychange", () => document.hidden && film.step(0)); // A hidden page can't cut on time.
