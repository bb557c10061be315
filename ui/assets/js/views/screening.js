// Screening: the takes that participants have shared, and the playlist for the projector.
import { el, keep } from "../dom.js";
import { get } from "../feed.js";
import { icon } from "../icons.js";
import { button } from "../parts/button.js";
import { more, section } from "../parts/card.js";
import { pill } from "../parts/pill.js";
import { table } from "../parts/table.js";
import { toast } from "../parts/toast.js";
import { at } from "../tab.js";
import { Ticket } from "../ticket.js";
import { ask, can } from "../verbs/do.js";
import { commentsOn, openProjector, playWithFacts, withdraw } from "../verbs/screening.js";
import { count, span } from "../words.js";
import { dragRows } from "./drag.js";

export const title = "Screening";

const pollEvery = 3000; // milliseconds
const maxPlaylist = 200;

/** @type {Map<string, any>} The shared takes by ID. A take stays the same object, because the player may be showing it. */
let takes = new Map();
/** @type {string[]} */
let playlist = [];
/** @type {Ticket | null} */
let ticket = null;
let version = ""; // of takes
let problem = "",
  loaded = false,
  timer = 0,
  player = null;
/** The desk's functions, imported when the page is first shown. */
let play, still;
/** Playlist changes are saved one at a time. A list that was requested before the last one was saved is out of date. */
let saving = Promise.resolve(),
  unsaved = 0,
  edits = 0;

const filter = el("input#filter", {
  type: "search",
  placeholder: "Filter by name or title",
  "aria-label": "Filter by name or title",
  oninput: () => draw(),
});
const grid = el("ul.shared-takes");
const noTakes = el("p.nothing");
const noPlaylist = el("p.nothing", "Add takes to play them for the class.");
const summary = el("span.quiet");
const warning = el("p.note", { role: "status", "data-tone": "bad" });
const addAll = button("Add all to playlist", {
  icon: "plus",
  acts: true,
  press: () =>
    save([
      ...new Set([
        ...playlist,
        ...matching()
          .reverse()
          .map((take) => take.id),
      ]),
    ]),
});
const clear = more("the playlist", [{ words: "Clear playlist", danger: true, run: () => save([], "Playlist cleared.") }]);
const rows = table(
  "Playlist",
  [
    { head: "Position", class: "tight", cell: (row) => el("span.line.quiet", icon("grip"), String(row.position)) },
    {
      head: "Take",
      class: "wraps",
      cell: (row) => [
        el("button.name", { type: "button", onclick: () => watch(row.id, inPlaylist) }, row.title),
        el("span.sub", row.author),
      ],
    },
    { head: "Actions", class: "tight", hide: true, cell: rowActions },
  ],
  { key: "id", row: (row) => ({ draggable: "true", "data-id": row.id }) },
);
dragRows(rows, { ids: (id) => [id], drop: ([id], before) => moveTo(id, playlist.filter((one) => one !== id).indexOf(before)), step });

const root = el(
  "div.page.screening",
  el("div.tools", filter, el("span.grow"), button("Open projector", { icon: "full", look: "main", press: openProjector })),
  warning,
  el(
    "div.screening-columns",
    section("Shared films and takes", [grid, noTakes], addAll),
    section("Playlist", [rows, noPlaylist], summary, clear),
  ),
);

/** @param {HTMLElement} main */
export function mount(main) {
  main.replaceChildren(root);
  draw();
  poll();
}

/** @returns {Promise<void>} Loads the takes now, and again for as long as the page is shown. */
async function poll() {
  clearTimeout(timer);
  if (!root.isConnected) {
    player?.close();
    ticket?.revoke();
    ticket = null;
    takes = new Map();
    version = "";
    loaded = false;
    return;
  }
  if (!document.hidden) await load();
  clearTimeout(timer);
  timer = setTimeout(poll, pollEvery);
}

/** @returns {Promise<void>} */
async function load() {
  const access = (ticket ??= new Ticket({ shared: true })),
    before = unsaved ? -1 : edits,
    known = takes;
  const [[listError, answer], ticketError, importError] = await Promise.all([
    get(version ? `api/shares?since=${version}` : "api/shares"),
    access.value ? "" : access.renew(),
    importDesk().catch(() => "Couldn't load the player. Reload the page."),
  ]);
  if (access !== ticket) return;
  if (known !== takes) return load(); // another load finished first, so these changes don't apply
  problem = listError || ticketError || importError || "";
  if (!problem) {
    const next = new Map(answer.partial ? known : []);
    for (const id of answer.removed ?? []) next.delete(id);
    for (const share of answer.shares) next.set(share.id, share);
    takes = new Map(
      [...next.values()]
        .sort((a, b) => b.at - a.at || Number(b.id) - Number(a.id))
        .map((share) => [
          share.id,
          Object.assign(takes.get(share.id) ?? {}, share, {
            route: at("playback").href,
            file: { filename: share.file.filename, ticket: access.value, share: share.id },
          }),
        ]),
    );
    version = answer.version ?? "";
    if (before === edits) playlist = answer.playlist;
    loaded = true;
    if ([player?.a, player?.b].some((take) => take && !takes.has(take.id))) {
      player.close();
      toast("This take is no longer shared.");
    }
    player?.refresh();
  }
  draw();
}

/** @returns {Promise<void>} */
async function importDesk() {
  [{ play }, { still }] = await Promise.all([import("../../../desk/js/player/player.js"), import("../../../desk/js/player/still.js")]);
}

/** @returns {any[]} The takes that match the filter, newest first. */
const matching = () =>
  [...takes.values()].filter((take) => `${take.title} ${take.owner_name}`.toLowerCase().includes(filter.value.trim().toLowerCase()));

/** @returns {any[]} */
const inPlaylist = () => playlist.map((id) => takes.get(id)).filter(Boolean);

export function draw() {
  const shown = matching(),
    listed = inPlaylist(),
    length = listed.reduce((sum, take) => sum + (take.length_ms ?? 0), 0);
  keep(
    grid,
    shown.map((take) => ({ ...take, listed: playlist.includes(take.id) })),
    "id",
    tile,
  );
  rows.fill(listed.map(({ id, title, owner_name }, i) => ({ id, title, author: owner_name, position: i + 1 })));
  rows.hidden = clear.hidden = !listed.length;
  noPlaylist.hidden = listed.length > 0;
  summary.textContent = listed.length ? `${count(listed.length, "take")}${length ? `, ${span(length)}` : ""}` : "";
  addAll.hidden = shown.every((take) => playlist.includes(take.id));
  grid.hidden = !shown.length;
  noTakes.hidden = shown.length > 0;
  noTakes.textContent = !loaded
    ? "Loading…"
    : takes.size
      ? "No takes match your search."
      : "No shared takes yet. Ask participants to open a take, select Share and choose you or the class.";
  warning.hidden = !problem;
  warning.textContent = problem;
}

/**
 * @param {any} take
 * @returns {HTMLElement}
 */
function tile(take) {
  const thumbnail = still(take);
  if (take.length_ms) thumbnail.append(el("span.sort", span(Math.max(1000, take.length_ms))));
  return el(
    "li",
    el("button.shared-take", { type: "button", onclick: () => watch(take.id, matching) }, thumbnail, el("b.cut", take.title)),
    el("span.sub.cut", take.owner_name, take.comments > 0 && ` · ${count(take.comments, "comment")}`),
    el("div.line", pill(take.to.class ? "For the class" : "For you"), el("span.grow"), playlistButton(take.id)),
  );
}

/**
 * @param {string} id
 * @returns {HTMLElement} The button that adds a take to the playlist or removes it.
 */
function playlistButton(id) {
  const listed = playlist.includes(id);
  return button("Playlist", {
    icon: listed ? "check" : "plus",
    acts: true,
    class: "button in-playlist",
    "aria-pressed": String(listed),
    label: `In playlist: ${takes.get(id)?.title}`,
    press: () => save(listed ? playlist.filter((one) => one !== id) : [...playlist, id]),
  });
}

/**
 * @param {{id: string, title: string}} row
 * @returns {HTMLElement}
 */
function rowActions({ id, title }) {
  return more(title, [
    { words: "Move up", keys: "Alt ↑", run: () => step(id, -1) },
    { words: "Move down", keys: "Alt ↓", run: () => step(id, 1) },
    { words: "Remove from playlist", run: () => save(playlist.filter((one) => one !== id)) },
  ]);
}

/** @type {(id: string, by: number) => void} */
function step(id, by) {
  moveTo(id, Math.max(0, playlist.indexOf(id) + by));
}

/** @type {(id: string, index: number) => void} */
function moveTo(id, index) {
  save(playlist.filter((one) => one !== id).toSpliced(index, 0, id));
}

/** @type {(next: string[], announcement?: string) => void} Shows a new playlist immediately and saves it. If that fails, the next poll restores the stored one. */
const save = can((next, announcement) => {
  if (next.length > maxPlaylist) {
    toast(`A playlist can have up to ${maxPlaylist} takes.`, { bad: true });
    return;
  }
  const previous = playlist;
  playlist = next;
  edits++;
  unsaved++;
  draw();
  player?.update();
  saving = saving.then(async () => {
    const saved = await ask({ shares: next }, "api/shares/playlist");
    unsaved--;
    if (saved && announcement) toast(announcement, { undo: () => save(previous) });
  });
});

/**
 * @param {any} take
 * @returns {import("../../../desk/js/player/side-panel.js").Actions}
 */
function playerActions(take) {
  const withdrawn = () => {
    player?.close();
    load();
  };
  return {
    main: playlistButton(take.id),
    shown: [button("Withdraw…", { icon: "block", acts: true, press: () => withdraw(take, withdrawn) })],
  };
}

/**
 * Opens a take in the player.
 * @param {string} id
 * @param {() => any[]} all The takes that the arrow keys go through.
 */
async function watch(id, all) {
  const error = await ticket?.renew(); // it has expired if the computer was asleep
  if (error) toast(error, { bad: true });
  if (error || player || !takes.has(id)) return;
  player = playWithFacts(play, takes.get(id), (take) => ({ share: take.id }), {
    all,
    comments: commentsOn,
    actions: playerActions,
    closed: () => (player = null),
  });
}
