// Takes: everything that a participant's jobs have made.
import { addToCutButton } from "../parts/cut-add.js";
import { $, button, dialog, el, icon, link, menu, parts, shot as shotAddress, store, toast } from "../parts/dom.js";
import { exportButton } from "../parts/exports.js";
import { downloadLink, way } from "../parts/file.js";
import { frame } from "../parts/frame.js";
import { get, listen, onQueueChange, post } from "../parts/gate.js";
import { Grid } from "../parts/grid.js";
import { newTake, newTakeButton, runAgain } from "../parts/new-take.js";
import { called, play, shotOf, title } from "../parts/player.js";
import { PosterWait, adoptPosters } from "../parts/posters.js";
import { commentsOf, isActive, shareButton, shareDialog, sharedWith, suggestedTitle, whoSeesTakes } from "../parts/sharing.js";
import { moveTakes, renameShot } from "../parts/shot-edits.js";
import { skim, still, stillsLoaded } from "../parts/still.js";
import { playTogether } from "../parts/variations.js";
import { batchNotice, batchOf, finishedBatch, maxTogether } from "../parts/variations-batch.js";
import { VideoPrefetch } from "../parts/video-prefetch.js";
import { clock, count, day, size } from "../parts/words.js";

const kinds = {
  all: ["All", () => true],
  star: ["Starred", (t) => t.mark === "star"],
  film: ["Videos", (t) => t.kind === "film"],
  picture: ["Images", (t) => t.kind === "picture" && !t.sequence],
  sequence: ["Image sequences", (t) => Boolean(t.sequence)],
  sound: ["Audio", (t) => t.kind === "sound"], other: ["Other files", (t) => !way(t) && !t.sequence],
};
const orders = { shot: "By shot", day: "By day", none: "Newest first", size: "Largest first" };
const view = { kind: "all", shot: null, find: "", order: store.get("takes.order", "shot"), wide: store.get("takes.wide", 250) };
const picked = new Set(), gone = new Set(); // by id: what is selected, and what was removed a moment ago
const lengths = new Map(); // seconds of films, as far as they were looked at
let sharing = { mine: [], people: [] }, sharesVersion = ""; // see GET shared
let takes = [], space = {}, last = null, player = null;

// What is shown.

const of = (t) => t.shot_id ?? t.shot; // one workflow, saved or not

const text = (t) => [shotOf(t), t.shot, called(t), t.prompt, t.other_prompts, t.note, t.model, t.seed, t.seeds, t.file.filename].join(" ").toLowerCase();

function chosen() {
  const words = view.find.toLowerCase().split(/\s+/).filter(Boolean), [, fits] = kinds[view.kind];
  return takes.filter((t) => !gone.has(t.id) && fits(t) && (view.shot === null || of(t) === view.shot)
    && words.every((word) => text(t).includes(word)));
}

function groups(list) {
  if (view.order === "size") return [{ items: list.toSorted((a, b) => b.size - a.size) }];
  if (view.order === "none") return [{ items: list }];
  const by = Map.groupBy(list, (t) => (view.order === "day" ? day(t.at) : of(t)));
  return [...by.values()].map((items) => ({ head: view.order === "day" ? day(items[0].at) : shotOf(items[0]), items }));
}

function update() {
  if (view.shot !== null && !takes.some((t) => of(t) === view.shot)) view.shot = null; // its takes were moved
  const list = chosen(), here = takes.filter((t) => !gone.has(t.id));
  tools(here);
  const many = count(list.length, "take");
  $("#many").textContent = list.length === here.length ? many : `${list.length.toLocaleString("en")} of ${count(here.length, "take")}`;
  $("#tools").hidden = $("#home").hidden = $("#export-cut").hidden = !here.length;
  $("#nothing").hidden = list.length > 0;
  if (!list.length) $("#nothing").replaceChildren(...nothing(here.length));
  grid.fill(groups(list), view.wide);
  deeds();
}

const nothing = (some) => (some
  ? [el("p", "No takes match your search."), button("Show all", { press: all })]
  : [
    el("h2", "No takes yet"),
    el("p", "Every image, video and audio file you generate appears here with its settings."),
    link("Open ComfyUI", "../", { icon: "out" }),
  ]);

function all() {
  Object.assign(view, { kind: "all", shot: null, find: "" });
  $("[type=search]").value = "";
  update();
}

/** tools offers only what there is: no filter for sounds without a sound. */
function tools(here) {
  const some = Object.entries(kinds).filter(([key, [, fits]]) => key === "all" || key === view.kind || here.some(fits));
  const held = document.activeElement?.value;
  const choose = (key) => () => {
    view.kind = key;
    update();
  };
  $("#kinds").replaceChildren(...some.map(([key, [words]]) => el("button",
    { type: "button", value: key, "aria-pressed": String(key === view.kind), onclick: choose(key) }, words)));
  if (held) $(`#kinds [value="${CSS.escape(held)}"]`)?.focus();
  const shots = [...Map.groupBy(here, of)];
  $("#shot").replaceChildren(el("option", { value: "" }, "All shots"),
    ...shots.map(([shot, items], i) => el("option", { value: i + 1, selected: shot === view.shot }, `${shotOf(items[0])} (${items.length})`)));
  $("#shot").onchange = (e) => {
    view.shot = e.target.value ? shots[e.target.value - 1][0] : null;
    update();
  };
}

/** minutes is a length as in 1:05, "" if it is not known. */
function minutes(length) {
  if (!Number.isFinite(length)) return "";
  const seconds = Math.round(length);
  return `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, "0")}`;
}

function cell(t) {
  const long = el("span.sort", { hidden: !lengths.has(t.id) }, minutes(lengths.get(t.id)));
  const picture = still(t, (seconds) => {
    lengths.set(t.id, seconds);
    long.textContent = minutes(seconds);
    long.hidden = !long.textContent;
  });
  if (t.kind === "film" && way(t) === "video") skim(picture, t);
  picture.append(t.sequence ? el("span.sort", count(t.sequence.frames, "frame")) : long, el("span.pick", icon("check")));
  const said = [t.mark === "star" && "starred", t.mark === "reject" && "rejected", t.note && "has a note", isActive(shareOf(t)) && "shared"].filter(Boolean).join(", ");
  const press = (e) => {
    const picks = picked.size || e.shiftKey || document.body.classList.contains("picking") || e.target.closest(".pick");
    if (picks) pick(t, e.shiftKey ? "to" : "");
    else show(t);
  };
  const attributes = { "aria-selected": String(picked.has(t.id)), title: `${title(t)}\n${t.sequence?.name ?? t.file.filename}`, onclick: press };
  return el(t.mark === "reject" ? "div.cell.out" : "div.cell", attributes, picture,
    el("p", t.mark === "star" && icon("star"), el("b.cut", view.order === "shot" ? called(t) : title(t)),
      el("span.quiet", view.order === "size" ? size(t.size) : clock(t.at)), t.note && icon("say"), isActive(shareOf(t)) && icon("people"), said && el("span.unseen", said)),
    t.prompt && el("span.prompt.cut", t.prompt));
}

function head({ head: words, items }) {
  const [first] = items, isShot = view.order === "shot", editable = !document.body.hasAttribute("data-download-only");
  const actions = [
    isShot && editable && first.shot_id && { words: "Rename…", run: () => renameShot(first, reload) },
    { words: "Select all", acts: false, run: () => pickAll(items) },
    isShot && first.shot && { words: "Open in ComfyUI", acts: false, run: () => location.assign(shotAddress(first.shot)) },
  ];
  return el("div", el("h2.cut", { title: words }, words), items.length > 1 && el("span.quiet", count(items.length, "take")),
    button(`Actions for ${words}`, { icon: "more", square: true, look: "plain", press: (e) => menu(e.currentTarget, actions) }));
}

/** Shows the takes after a shot was renamed or takes were moved. */
async function reload() {
  picked.clear();
  document.body.classList.remove("picking");
  await read();
}

/** @type {(list: any[]) => HTMLElement} */
const moveButton = (list) => button("Move…", { acts: true, title: "Move to another shot", press: () => moveTakes(list, takes.filter((t) => !gone.has(t.id)), reload) });

// What is selected, and what can be done with it.

function pickAll(items) {
  for (const t of items) picked.add(t.id);
  grid.layout();
  deeds();
}

/** pick selects or not; "to" selects all from the last one, "add" never takes back. */
function pick(t, how = "") {
  if (how === "to" && last) {
    const a = grid.items.indexOf(last), b = grid.items.indexOf(t);
    pickAll(grid.items.slice(Math.min(a, b), Math.max(a, b) + 1));
  } else {
    if (how === "add" || !picked.has(t.id)) picked.add(t.id);
    else picked.delete(t.id);
    grid.redo(t);
    deeds();
  }
  last = t;
}

function clear() {
  picked.clear();
  document.body.classList.remove("picking");
  grid.layout();
  deeds();
}

function deeds() {
  const list = takes.filter((t) => picked.has(t.id) && !gone.has(t.id)), bar = $(".deed");
  bar.hidden = !list.length;
  if (!list.length) return;
  bar.replaceChildren(
    el("b", { role: "status" }, `${count(list.length, "take")}, ${size(list.reduce((sum, t) => sum + t.size, 0))}`),
    ...(list.length === 1 && list[0].job ? [variationsButton(list[0])] : []),
    ...(list.length > 1 && list.length <= maxTogether
      ? [button("Compare", { icon: "compare", look: "main", press: () => (list.length === 2 ? show(...list) : together(list.toReversed())) })] : []),
    button("Star", { icon: "star", acts: true, press: () => mark(list, "star").then(clear) }),
    ...(list.length === 1 ? [shareButton(shareOf(list[0]), () => share(list[0]))] : []),
    ...addToCutButton(list),
    moveButton(list),
    download(list),
    button("Delete", { icon: "bin", acts: true, press: () => remove(list) }),
    button("Clear selection", { icon: "close", square: true, look: "plain", press: clear }));
}

const everything = () => `takes/home.zip?until=${takes[0]?.at ?? 0}`;

const most = 600; // takes that an address can name

/** packed is the address of a ZIP with these takes: it names them, or the others if they are fewer. */
function packed(list) {
  const others = takes.filter((t) => !list.includes(t));
  if (!others.length) return everything();
  if (Math.min(list.length, others.length) > most) return "";
  return `${everything()}&${list.length <= others.length ? `only=${ids(list)}` : `but=${ids(others)}`}`;
}

/** download is one file as it is, several as a ZIP. */
function download(list) {
  const { href, download: name } = list.length > 1 ? { href: packed(list), download: true } : downloadLink(list[0]);
  if (href) return link(name === true ? "Download ZIP" : "Download", href, { icon: "save", download: name });
  return button("Download ZIP", { icon: "save", press: () => toast(`Too many takes for one ZIP. Select up to ${most}, or use Download all.`) });
}

/** attempt does what changes something, and says why it failed. */
async function attempt(deed, back = () => {}) {
  try {
    return await deed();
  } catch (e) {
    back();
    toast(e.message, null, "bad");
    return null;
  }
}

const ids = (list) => list.map((t) => t.id);

function mark(list, value) {
  const before = list.map((t) => t.mark), set = (to) => list.forEach((t, i) => {
    t.mark = to(i);
    grid.redo(t);
  });
  set(() => value);
  return attempt(() => post("takes/mark", { ids: ids(list), mark: value }), () => set((i) => before[i]));
}

/** @param {{id: string}[]} list Deleting takes that are in the cut needs confirmation. */
async function remove(list) {
  const cut = await get("cut?ids=1").catch(() => ({ ids: [] })); // Undo is still offered
  if (list.every((t) => gone.has(t.id)) || document.querySelector("dialog.dialog[open]")) return; // a repeated key press
  const used = list.filter((t) => cut.ids.includes(t.id)).length;
  if (!used) return discard(list);
  const which = list.length === 1 ? "This take is" : `${used} of these takes ${used === 1 ? "is" : "are"}`;
  dialog({
    title: `Delete ${count(list.length, "take")}?`, yes: "Delete", danger: true, do: () => discard(list),
    body: el("p", `${which} in your cut, which will be left with a gap.`),
  });
}

function discard(list) {
  const put = (hide) => {
    for (const t of list) gone[hide ? "add" : "delete"](t.id);
    picked.clear();
    update();
    offerBatch();
  };
  put(true);
  const removed = attempt(() => post("takes/remove", { ids: ids(list) }), () => put(false));
  toast(`${count(list.length, "take")} deleted.`, async () => {
    await removed;
    if (await attempt(() => post("takes/restore", { ids: ids(list) }))) put(false);
  });
}

// Notes are written while one types, a moment later.
const unsent = new Map(), aPause = 500;

function note(t, words) {
  t.note = words;
  clearTimeout(unsent.get(t));
  unsent.set(t, setTimeout(() => {
    unsent.delete(t);
    attempt(() => post("takes/note", { id: t.id, note: words }));
  }, aPause));
}

addEventListener("pagehide", () => {
  for (const [t, timer] of unsent) {
    clearTimeout(timer);
    navigator.sendBeacon("takes/note", new Blob([JSON.stringify({ id: t.id, note: t.note })], { type: "application/json" }));
  }
  unsent.clear();
});

// Sharing.

/**
 * @param {{id: string}} t
 * @returns {import("../parts/sharing.js").Share | undefined}
 */
function shareOf(t) {
  return sharing.mine.find((one) => one.take === t.id);
}

/** Reloads which takes are shared, and redraws those that changed. */
async function readShares() {
  const said = await get("shared?mine=1"), active = () => takes.filter((t) => isActive(shareOf(t))), before = active();
  sharing = said;
  for (const t of new Set([...before, ...active()])) grid.redo(t);
  player?.update();
}

/** @param {object} t */
function share(t) {
  return attempt(async () => {
    await readShares();
    shareDialog({ take: t.id, title: suggestedTitle(t), frames: t.sequence?.frames, share: shareOf(t), people: sharing.people, changed: readShares });
  });
}

/**
 * @param {object} t
 * @returns {HTMLElement[]} The player's sharing controls.
 */
function shareActions(t) {
  return [shareButton(shareOf(t), () => share(t)), isActive(shareOf(t)) && el("p.quiet.small", sharedWith(shareOf(t), sharing.people))];
}

// Variations.

/** @type {(t: object) => void} */
function vary(t) {
  player?.film.pause();
  newTake({ take: t, mode: "variations" });
}

const variationsButton = (t) => button("Variations", { icon: "copy", acts: true, press: () => vary(t) });
const batchWith = (t) => batchOf(t, takes.filter((one) => !gone.has(one.id)));
const togetherButton = (t) => button("Play together", { icon: "play", press: () => together(batchWith(t)) });
const variationActions = (t) => [t.job && variationsButton(t), batchWith(t).length > 0 && togetherButton(t)];

/** Offers the newest takes if they are a finished batch. */
async function offerBatch() {
  const queue = takes[0]?.batch && await get("queue").catch(() => null);
  const newest = queue && finishedBatch(takes.filter((t) => !gone.has(t.id)), queue.jobs);
  parts($("#batch"), [["batch", newest, (t) => batchNotice(t, togetherButton(t))]]);
}

/** @type {(list: object[]) => void} */
function together(list) {
  if (!list.length) return;
  prefetch.yieldTo(list);
  const open = () => playTogether(list, { open: show, closed: update });
  if (!player) return open();
  player.box.addEventListener("close", open);
  player.close();
}

// The player.

const prefetch = new VideoPrefetch(() => (player ? undefined : takes.find((t) => !gone.has(t.id))), stillsLoaded);
document.addEventListener("visibilitychange", () => prefetch.update());

function show(t, other) {
  prefetch.yieldTo([t, other].filter(Boolean));
  history.replaceState(null, "", `#${[t, other].filter(Boolean).map((one) => encodeURIComponent(one.id)).join("+")}`);
  player = play(t, other, {
    note, again: runAgain, all: () => grid.items, more: (one) => get(`takes/${encodeURIComponent(one.id)}`),
    mark: (one, value) => mark([one], value), drop: (one) => remove([one]),
    actions: (one) => [...variationActions(one), ...addToCutButton([one]), ...shareActions(one)], comments: (one) => (shareOf(one) ? commentsOf(shareOf(one)) : null),
    closed: (one) => {
      player = null;
      history.replaceState(null, "", location.pathname + location.search);
      grid.layout(); // notes and marks
      grid.go(Math.max(0, grid.items.indexOf(one)));
    },
  });
}

function keys(e) {
  if (e.target.closest("input, textarea, select, dialog") || e.metaKey || e.altKey) return;
  const t = grid.items[e.target.dataset?.k], toggle = (value) => mark([t], t.mark === value ? "" : value);
  if (e.key === "/") $("[type=search]").focus();
  else if (e.key === "Escape" && picked.size) clear();
  else if (e.ctrlKey && e.key === "a") pickAll(grid.items);
  else if (e.ctrlKey || !t) return;
  else if (e.key === "s") toggle("star");
  else if (e.key === "x") toggle("reject");
  else if (e.key === "v" && t.job) vary(t);
  else if (e.key === "n") {
    show(t);
    $(".player [name=note]").focus();
  } else if (e.key === "Delete") remove(picked.size ? takes.filter((one) => picked.has(one.id)) : [t]);
  else return;
  e.preventDefault();
}

// The page.

const byHand = (name, key, more) => el("select", { id: key, "aria-label": name, ...more });
frame("Takes");
$("#main").replaceChildren(
  el("header.head", el("div", el("h1.far", "Takes"), el("p#many.quiet", { role: "status" }, "Loading…"), el("p.quiet", whoSeesTakes)),
    link("Download all", "takes/home.zip",
      { icon: "save", id: "home", download: true, hidden: true, title: "Download a ZIP of your takes, workflows and a contact sheet" }),
    Object.assign(exportButton(), { hidden: true }), newTakeButton(), el("div#space.space")),
  el("div#batch"),
  el("div#tools.tools", { role: "toolbar", "aria-label": "Filters", hidden: true },
    el("span#kinds.choices", { role: "group", "aria-label": "Filter by type" }),
    el("input", { type: "search", placeholder: "Search takes", "aria-label": "Search takes by shot, prompt, note, model or seed", oninput: (e) => {
      view.find = e.target.value;
      update();
    } }),
    byHand("Shot", "shot"),
    byHand("Sort order", "order", { onchange: (e) => {
      view.order = e.target.value;
      store.set("takes.order", view.order);
      update();
    } }),
    el("span#here.cut", { "aria-hidden": "true" }),
    el("label.sizes", "Size", el("input", { type: "range", min: 150, max: 460, step: 10, value: view.wide, oninput: (e) => {
      view.wide = Number(e.target.value);
      store.set("takes.wide", view.wide);
      grid.fill(grid.groups, view.wide);
    } })),
    button("Select", { press: () => document.body.classList.toggle("picking") })),
  el("div#grid.grid", { "aria-label": "Takes", "aria-multiselectable": "true" }),
  el("div#nothing.nothing", { hidden: true }),
  el("div.deed", { role: "toolbar", "aria-label": "Selection", hidden: true }));
$("#order").append(...Object.entries(orders).map(([value, words]) => el("option", { value, selected: value === view.order }, words)));
const grid = new Grid($("#grid"), { cell, head, open: show, pick, above: (group) => {
  $("#here").textContent = group?.head ?? "";
} });
addEventListener("keydown", keys);

// A list omits what is empty or unknown. That includes facts that an earlier list had wrong while they were pending.
const absent = { n: undefined, shot_id: undefined, mark: "", note: "", shot: "", shot_title: "", seed: undefined, seeds: undefined, prompt: undefined, model: undefined, steps: undefined };
let factsTimer = 0, lastList = "";

/** read brings the list up to date. A take that stays is the same object: the player may show it. */
async function read({ ifChanged = false } = {}) {
  const said = await get("takes"), list = JSON.stringify(said), old = new Map(takes.map((t) => [t.id, t]));
  if (ifChanged && list === lastList) return offerBatch(); // its last job may have failed or been cancelled
  lastList = list;
  takes = said.takes.map((t) => {
    const was = old.get(t.id) ?? {};
    const typed = unsent.has(was) && { note: was.note };
    return Object.assign(was, absent, t, typed);
  });
  space = said;
  offerBatch();
  clearTimeout(factsTimer);
  if (said.facts_pending) factsTimer = setTimeout(() => read().catch(() => {}), 1000);
  $("#home").href = everything();
  $("#space").replaceChildren(el("span", el("b", size(space.used)), space.limit ? ` of ${size(space.limit)} used` : " used"),
    space.limit ? el("span.meter", { style: { "--done": Math.min(100, space.used / space.limit * 100) } }, el("i")) : "");
  update();
  player?.refresh();
  prefetch.update();
  awaitPosters();
}

const posterWait = new PosterWait();
let posterTimer = 0;

/** Checks for late posters and proxies. It redraws only the takes that got one, so it interrupts nothing. */
function awaitPosters() {
  clearTimeout(posterTimer);
  const check = posterWait.next(takes);
  if (!check) return;
  posterTimer = setTimeout(async () => {
    const said = await get(`takes?newest=${check.newest}`).catch(() => ({}));
    const changed = adoptPosters(takes, said.takes ?? []);
    for (const t of changed) grid.redo(t);
    if (changed.length) player?.refresh();
    prefetch.update();
    awaitPosters();
  }, check.delay);
}

async function start() {
  try {
    await read();
  } catch (e) {
    $("#many").textContent = e.message;
    $("#nothing").hidden = false;
    $("#nothing").replaceChildren(button("Try again", { icon: "retry", press: start }));
    return;
  }
  const asked = location.hash.slice(1).split("+").map((id) => takes.find((t) => t.id === decodeURIComponent(id))).filter(Boolean);
  if (location.hash.startsWith("#batch+")) {
    history.replaceState(null, "", location.pathname + location.search);
    together(batchWith(asked[0]));
  } else if (asked.length) show(...asked);
}

const started = start();
onQueueChange(() => started.then(() => read({ ifChanged: true })).catch(() => {}));
await started;
listen((type, data) => {
  const version = type === "workshop" ? data.my_shares_version ?? data.shares_version ?? "" : sharesVersion;
  if (version !== sharesVersion) {
    sharesVersion = version;
    readShares().catch(() => (sharesVersion = null));
  }
}, undefined, false);
