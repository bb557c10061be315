// Cut: the participant's shots in order, trimmed and played straight through.
import { editCard } from "../cut/cut-card.js";
import { CommentList } from "../cut/cut-comments.js";
import { FinishBar } from "../cut/cut-finish-bar.js";
import { placeFinish } from "../cut/cut-finish.js";
import { chooseFormat, formatLabel } from "../cut/cut-format.js";
import { Inspector, sourceButton } from "../cut/cut-inspector.js";
import { CutStore, withKey } from "../cut/cut-store.js";
import { fps, indexAt, layOut, outPointAt, sourceFrame, swapped, trimmed } from "../cut/cut-timeline.js";
import { Track } from "../cut/cut-track.js";
import { confirmRender, describeUpdate, updateOffer, updatedClips } from "../cut/cut-updates.js";
import { openVersions, versionLabel } from "../cut/cut-versions.js";
import { CutVideo } from "../cut/cut-video.js";
import { $, act, button, el, icon, keep, link, menu, parts, toast } from "../parts/dom.js";
import { exportButton, exportForEditing } from "../parts/exports.js";
import { getLatest, onWorkChange } from "../parts/changes.js";
import { FilmTitle } from "../parts/film-list.js";
import { frame } from "../parts/frame.js";
import { get, withFilm } from "../parts/gate.js";
import { RenderPanel } from "../cut/render-cut.js";
import { isTitleCard, valueOf } from "../parts/take-names.js";
import { UploadQueue, onFiles } from "../parts/upload-queue.js";
import { Viewer, isTyping } from "../player/viewer.js";
import { count, timecode } from "../parts/words.js";

/** @typedef {import("../cut/cut-timeline.js").Clip} Clip */
/** @typedef {import("../cut/cut-timeline.js").Source} Source */

const idleCheckInterval = 200; // milliseconds
const binPage = 48;
const shortcuts = [
  ["I O", "Set the shot's in or out point"],
  ["↑ ↓", "Previous or next cut"],
  ["Alt ← →", "Move the shot"],
  ["Delete", "Remove the shot"],
  ["Ctrl Z", "Undo, or redo with Shift"],
];
/** @type {Record<string, (source: Source) => boolean>} */
const filters = {
  Takes: (source) => source.file.type === "output",
  Starred: (source) => source.starred,
  Uploads: (source) => source.file.type === "input" && !isTitleCard(source),
};

const cut = new CutStore(draw);
let timeline = layOut([], new Map()),
  drawn = "",
  inspected,
  filter = "Takes",
  binSize = binPage;

// Editing.

const selected = () => indexAt(timeline, film.frame);
const downloadOnly = () => document.body.hasAttribute("data-download-only");
const readOnly = () => downloadOnly() || Boolean(cut.viewing);
const commit = () => cut.commit();

/** @param {number} position A timeline frame. */
function seek(position) {
  film.pause();
  film.go(position);
}

/**
 * Shows other clips, with the playhead on one of them. commit saves them.
 * @param {Clip[]} clips
 * @param {number} index
 * @param {"in" | "out"} [edge]
 */
function preview(clips, index, edge = "in") {
  if (readOnly()) return;
  try {
    cut.preview({ clips });
  } catch (error) {
    toast(error.message, null, "bad");
    return;
  }
  const clip = timeline.clips[Math.min(index, clips.length - 1)];
  if (clip) seek(edge === "in" ? clip.start : clip.start + clip.length - 1);
}

/** @type {(clips: Clip[], index: number) => void} */
function edit(clips, index) {
  preview(clips, index);
  commit();
}

/** @type {(index: number, edge: "in" | "out", to: number) => void} Previews a trim to a source frame. */
function trim(index, edge, to) {
  const { clips } = cut.version,
    clip = clips[index];
  preview(clips.with(index, edge === "in" ? trimmed(clip, to, clip.out) : trimmed(clip, clip.in, to)), index, edge);
}

/** @param {"in" | "out"} edge Set to the frame on screen, which stays in the cut. */
function mark(edge) {
  const clip = timeline.clips[selected()];
  if (!clip?.source) return;
  trim(selected(), edge, (edge === "out" ? outPointAt : sourceFrame)(timeline, clip, film.frame));
  commit();
}

/** @type {(from: number, before: number) => void} */
function move(from, before) {
  const { clips } = cut.version,
    to = before > from ? before - 1 : before;
  if (clips[from] && clips[to]) edit(clips.toSpliced(from, 1).toSpliced(to, 0, clips[from]), to);
}

/** @param {number} by */
const nudge = (by) => move(selected(), selected() + (by > 0 ? 2 : -1));
const remove = () => edit(cut.version.clips.toSpliced(selected(), 1), selected());

function resetTrim() {
  const { clips } = cut.version,
    clip = clips[selected()];
  edit(clips.with(selected(), trimmed(clip, 0, clip.frames)), selected());
}

/** @param {boolean} muted */
function mute(muted) {
  const { clips } = cut.version;
  edit(clips.with(selected(), { ...clips[selected()], muted }), selected());
}

/** @param {Partial<import("../cut/cut-store.js").Version>} change */
function changeFinish(change) {
  if (!readOnly()) cut.preview(change);
  commit();
}

/** @param {Clip} [old] The card to edit. A new one goes in front of the selected shot. */
function openCard(old) {
  film.pause();
  editCard(old?.card ?? "", timeline, (card, source) => {
    const { clips } = cut.version,
      at = clips.findIndex((clip) => clip.key === old?.key),
      before = Math.max(0, selected());
    cut.sources.set(source.id, source);
    if (at >= 0) edit(clips.with(at, swapped(clips[at], card)), at);
    else edit(clips.toSpliced(before, 0, withKey(card)), before);
  });
}

let fetching = Promise.resolve();

/** @type {(ids: string[], use: (clips: Clip[]) => void) => void} Fetches whole clips, and uses them in the order of the calls. */
function withClips(ids, use) {
  const clips = act(Promise.all(ids.map((id) => get(`cut/clips/${id}`))));
  fetching = act(fetching.then(() => clips).then((found) => found && use(found)));
}

/** @type {(id: string, before?: number) => void} */
const insert = (id, before = Infinity) => withClips([id], ([clip]) => edit(cut.version.clips.toSpliced(before, 0, withKey(clip)), before));

/** @type {(files: File[], event?: Event) => void} Uploads files. Audio becomes the soundtrack, and the others become clips. */
function addFiles(files, event) {
  if (readOnly()) return toast(cut.viewing ? "Go back to your current cut to add files." : "This course has ended.", null, "bad");
  const next = event instanceof DragEvent ? cut.version.clips[track.dropIndex(event)] : undefined;
  for (const file of files) uploads.add(file, (name) => useUpload(name, next));
  uploads.node.scrollIntoView({ block: "nearest" });
}

/** @type {(name: string, next?: Clip) => Promise<void>} A clip goes in front of next, or else at the end. */
async function useUpload(name, next) {
  const { sources, sounds } = await getLatest("cut"),
    source = [...sounds, ...sources].find((one) => valueOf(one) === name);
  if (!source) throw new Error("Saved in Uploads, but a cut can only use video, images and audio. Convert it to MP4, PNG or WAV.");
  const clip = !sounds.includes(source) && (await get(`cut/clips/${source.id}`));
  await untilIdle();
  if (!clip) {
    cut.sounds = sounds;
    return finishBar.useSound(source);
  }
  const { clips } = cut.version,
    index = clips.findIndex(({ key }) => key === next?.key),
    before = index < 0 ? clips.length : index;
  cut.sources.set(source.id, source);
  edit(clips.toSpliced(before, 0, withKey(clip)), before);
}

/** @param {string} id The take that replaces the selected clip. */
function swap(id) {
  const { key } = timeline.clips[selected()];
  withClips([id], ([take]) => {
    const { clips } = cut.version,
      at = clips.findIndex((clip) => clip.key === key);
    if (at >= 0) edit(clips.with(at, swapped(clips[at], take)), at);
  });
}

function updateCut() {
  const shown = cut.updates;
  withClips(shown.map(({ to }) => to).filter(Boolean), (takes) => {
    const updates = shown.filter(({ key }) => cut.version.offered?.includes(key));
    if (updates.length) decide({ clips: updatedClips(cut, updates, takes), offered: [] }, "Cut updated.");
  });
}

/** @param {string} key */
function decline(key) {
  const { offered, declined = [] } = cut.version;
  decide({ offered: offered.filter((other) => other !== key), declined: [...declined, key] }, "This update won't be offered again.");
}

/** @type {(change: Partial<import("../cut/cut-store.js").Version>, done: string) => void} */
function decide(change, done) {
  changeFinish(change);
  const { version } = cut;
  toast(done, () => (cut.version === version ? cut.undo() : toast("The cut has changed since. Use the Undo button above it.")));
}

async function startAgain() {
  edit((await get("cut?starred=1")).clips.map(withKey), 0);
}

/** @type {(action: () => unknown) => () => unknown} Wraps an action that uses the server's copy of the cut. */
const whenSaved = (action) => () => {
  film.step(0);
  return act(cut.saved().then(action));
};

/** Names the files that the cut is missing, including any that were deleted since the last refresh. */
async function findGaps() {
  await cut.load();
  return [...timeline.clips, timeline.finish.sound]
    .filter((clip) => clip && !clip.source)
    .map((clip) => (cut.shotNumber(clip) ? `Shot ${cut.shotNumber(clip)} (${clip.name})` : clip.name));
}

// Drawing.

const editor = el("div.editor", { hidden: true });
const viewer = new Viewer(editor, { continuous: true, onChange: drawPosition, shortcuts: () => shortcuts }),
  { film } = viewer;
const video = new CutVideo(viewer.stage);
const track = new Track({ seek, move, trim, commit });
const inspector = new Inspector({
  mark,
  commit,
  nudge,
  remove,
  mute,
  editCard: () => openCard(timeline.clips[selected()]),
  reset: resetTrim,
  trim: (edge, to) => trim(selected(), edge, to),
  swap,
});
const uploads = new UploadQueue();
const finishBar = new FinishBar(changeFinish, () => openCard(), addFiles);
const commentList = new CommentList(seek);
const render = new RenderPanel((start) => whenSaved(() => confirmRender(cut, start)), findGaps);
const title = new FilmTitle(
  () => cut.load(),
  () => cut.saved(),
);
const undo = button("Undo", { square: true, icon: "undo", acts: true, "data-cut": "undo", press: () => cut.undo() });
const redo = button("Redo", { square: true, icon: "redo", acts: true, "data-cut": "redo", press: () => cut.redo() });
const formatText = el("span");
const format = button(formatText, {
  after: "down",
  look: "plain",
  title: "Change the film's format",
  "data-cut": "format",
  hidden: true,
  press: whenSaved(() => chooseFormat(cut.format, () => cut.load())),
});
const versions = button("Earlier versions", {
  square: true,
  icon: "clock",
  "data-cut": "versions",
  press: whenSaved(() => openVersions(versions, (version) => act(cut.view(version.id, versionLabel(version))))),
});
const more = button("More actions", {
  square: true,
  icon: "more",
  acts: true,
  press: () =>
    menu(more, [
      { icon: "star", words: "Start again from starred takes", run: () => act(startAgain()) },
      cut.version.declined?.length > 0 && {
        icon: "retry",
        words: "Show declined updates",
        run: () => changeFinish({ offered: cut.version.declined, declined: [] }),
      },
      { icon: "bin", words: "Remove all shots", run: () => edit([], 0) },
    ]),
});

function draw() {
  const { version, sources, state, limits } = cut,
    next = layOut(version.clips, sources, cut.format);
  const finals = new Map([...sources.values()].reverse().map((source) => [source.final_of, source.id]));
  next.finish = placeFinish(next, version, cut.sounds);
  editor.hidden = false;
  finishBar.draw(version, cut.sounds);
  finishBar.node.inert = readOnly();
  track.draw(
    next,
    (clip) => finals.has(clip.id),
    (clip) => cut.shotNumber(clip),
  );
  if (drawn !== (drawn = JSON.stringify(next))) {
    // saving and refreshing must not interrupt playback
    timeline = next;
    video.load(timeline);
    viewer.attach(/** @type {any} */ ({ video, head: Promise.resolve({ fps: fps(timeline.rate) }) }));
    film.fps = fps(timeline.rate);
    film.go(film.frame);
  }
  const comments = cut.viewing ? [] : cut.comments;
  track.drawComments(comments);
  commentList.draw(comments, timeline.rate);
  inspected = undefined;
  drawPosition();
  const { clips, frames, rate, width, height } = timeline;
  title.draw(version.title === "My cut" ? "" : version.title); // what the server calls an untitled film's cut
  $("#summary").textContent = clips.length ? `${count(clips.length, "clip")} · ${timecode(frames, Math.round(fps(rate)))}` : "No shots yet";
  $("#saved").textContent =
    { saving: "Saving…", saved: cut.revision ? "Saved" : clips.length ? "From your starred takes" : "" }[state] ?? "Not saved";
  $("#limits").textContent = `Up to ${limits.clips} shots and ${limits.minutes} minutes.`;
  Object.assign(editor.dataset, { state, shots: clips.length });
  editor.toggleAttribute("data-viewing", Boolean(cut.viewing));
  $("#deliver").hidden = !clips.length || Boolean(cut.viewing);
  formatText.textContent = formatLabel(cut.format);
  format.hidden = false;
  editor.style.setProperty("--shape", String(width / height));
  format.disabled = more.disabled = readOnly();
  undo.disabled = !cut.past.length || readOnly();
  redo.disabled = !cut.future.length || readOnly();
  drawNotices();
  drawBin();
}

function drawPosition() {
  const clip = timeline.clips[selected()];
  track.show(film.frame);
  if (clip && clip === inspected) return;
  inspected = clip;
  const number = clip && cut.shotNumber(clip);
  inspector.draw(clip, number ? `Shot ${number}` : "", [...cut.sources.values()], timeline);
}

function drawNotices() {
  const notice = (tone, shape, words, ...actions) =>
    el("div.notice", { "data-tone": tone, role: tone === "bad" ? "alert" : "status" }, icon(shape), el("p", words), actions);
  const lines = readOnly() ? [] : cut.updates.map((update) => describeUpdate(cut, update));
  parts($("#notices"), [
    [
      "viewing",
      cut.viewing || null,
      (label) =>
        notice(
          "go",
          "clock",
          `Previewing an earlier version (${label}). Restoring it also restores the film's title, format and shot list. Your current version is kept.`,
          button("Restore", { look: "main", acts: true, "data-cut": "restore", press: () => cut.stopViewing(true) }),
          button("Back to current cut", { "data-cut": "current", press: () => cut.stopViewing(false) }),
        ),
    ],
    [
      "conflict",
      cut.state === "conflict" || null,
      () =>
        notice(
          "bad",
          "alert",
          `${cut.problem} Your changes here aren't saved.`,
          button("Load that version", { "data-cut": "reload", press: () => act(cut.load(true)) }),
          button("Keep this version", { "data-cut": "overwrite", press: () => act(cut.overwrite()) }),
        ),
    ],
    [
      "failed",
      cut.state === "failed" && cut.problem,
      (problem) => notice("bad", "alert", `Your latest changes aren't saved. ${problem}`, button("Retry", { press: () => cut.save() })),
    ],
    ["updates", lines.length > 0 && lines, () => updateOffer(lines, updateCut, decline)],
  ]);
}

function drawBin() {
  const found = [...cut.sources.values()].filter(filters[filter]);
  for (const choice of $(".bin .choices").children) choice.ariaPressed = String(choice.value === filter);
  keep($(".bin .sources"), found.slice(0, binSize), "id", (source) =>
    sourceButton(source, "Add", {
      "data-source": source.id,
      onclick: (event) => event.detail < 2 && insert(source.id),
      onpointerdown: (event) => track.dragIn(event, (before) => insert(source.id, before)),
    }),
  );
  $("#bin-empty").hidden = found.length > 0;
  $("#bin-more").hidden = found.length <= binSize;
}

/** @type {(name: string, size: number) => void} */
function showInBin(name, size) {
  [filter, binSize] = [name, size];
  drawBin();
}

/** @param {KeyboardEvent} event */
function onKey(event) {
  const target = /** @type {Element} */ (event.target),
    key = event.key.toLowerCase(),
    command = event.ctrlKey || event.metaKey;
  if (isTyping(event) || (target !== document.body && !target.closest("main"))) return;
  const { clips } = timeline,
    onSlider = target.matches("[type=range]") && target !== viewer.seek;
  const action = command
    ? { z: () => (event.shiftKey ? cut.redo() : cut.undo()), y: () => cut.redo() }[key]
    : event.altKey
      ? { arrowleft: () => nudge(-1), arrowright: () => nudge(1) }[key]
      : {
          i: () => mark("in"),
          o: () => mark("out"),
          delete: remove,
          backspace: remove,
          arrowup: !onSlider && (() => seek(clips[indexAt(timeline, film.frame - 1)]?.start ?? 0)),
          arrowdown: !onSlider && (() => seek(clips[selected() + 1]?.start ?? timeline.frames)),
        }[key];
  if (!action) return viewer.key(event);
  event.preventDefault();
  if (!event.repeat || action !== remove) action();
}

async function untilIdle() {
  while (film.playing || cut.isBusy) await new Promise((resume) => setTimeout(resume, idleCheckInterval));
}

/** Picks up new takes, deleted ones, and changes from another tab. */
async function refresh() {
  await untilIdle();
  const revision = cut.revision;
  if ((await cut.load()) && revision !== cut.revision) toast("Your cut was updated from another tab or device.");
}

frame("Cut");
viewer.stage.append(
  el(
    "div.stage-empty",
    el("h2", "Start your cut"),
    el("p.quiet", "Select a take to add it, or drop your own footage and audio here."),
    link("Star your best takes", withFilm("film"), { icon: "star" }),
  ),
);
editor.append(
  viewer.node,
  track.node,
  finishBar.node,
  inspector.node,
  el(
    "section.bin",
    { "aria-label": "Takes and uploads", "data-acts": true },
    el(
      "div.choices",
      Object.keys(filters).map((name) => el("button", { type: "button", value: name, onclick: () => showInBin(name, binPage) }, name)),
    ),
    el("div.sources"),
    el("p#bin-empty.quiet", "No videos or images here yet."),
    button("Show more", { id: "bin-more", press: () => showInBin(filter, binSize + binPage) }),
  ),
);
$("#main").replaceChildren(
  el(
    "header.head",
    el(
      "div",
      el("h1.unseen", "Cut"),
      title.node,
      el("div.line.wrap", format, el("p.quiet", el("span#summary", "Loading…"), el("span#saved", { role: "status" }))),
    ),
    el(
      "div#cut-actions.line.wrap",
      undo,
      redo,
      versions,
      more,
      el("div#deliver.line.wrap", { hidden: true }, render.button, exportButton(whenSaved(exportForEditing))),
    ),
  ),
  el("div#notices.stack"),
  uploads.node,
  render.node,
  editor,
  commentList.node,
  el("p#limits.quiet.small"),
);
// After a click on a button, Space still plays the cut instead of pressing that button again.
$("#main").addEventListener("click", (event) => {
  if (event.detail && document.activeElement.matches("main button")) viewer.node.focus({ preventScroll: true });
});
document.addEventListener("keydown", onKey);
addEventListener("beforeunload", (event) => cut.state !== "saved" && event.preventDefault());
onFiles(addFiles);
const firstLoad = cut.load();
onWorkChange(["takes", "films", "uploads", "shares"], () => firstLoad.then(refresh, refresh));
try {
  await firstLoad;
} catch (error) {
  $("#summary").textContent = error.message;
}
document.addEventListener("visibilitychange", () => document.hidden && film.step(0)); // A hidden page can't cut on time.
