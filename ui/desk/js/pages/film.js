// Film: a participant's shots in order, with their takes and jobs, and the prompt bar.
import { Drafts } from "../film/drafts.js";
import { FilmHead } from "../film/film-head.js";
import { clearSelection, isFiltering, selectAll, visibleTakes } from "../film/filter.js";
import { percentOf, updatePreview, updateProgress } from "../film/job-tiles.js";
import { PromptBar } from "../film/prompt-bar.js";
import { drawSelection, selectionBar } from "../film/selection-bar.js";
import { addShots } from "../film/shot-list.js";
import { ShotRows } from "../film/shot-rows.js";
import { changed, load, onChange, otherFilmOf, refresh, refreshQueue, state, versionInUse } from "../film/state.js";
import { batchWith, page, readShares, show, together, vary } from "../film/take-actions.js";
import { Workflows } from "../film/workflows.js";
import { onWorkChange } from "../parts/changes.js";
import { online } from "../parts/connection.js";
import { $, act, button, el, parts, toast } from "../parts/dom.js";
import { frame } from "../parts/frame.js";
import { get, getWhenOnline, listen, withFilm } from "../parts/gate.js";
import { inputOf } from "../form/input-picker.js";
import { whoSeesTakes } from "../parts/sharing.js";

const estimateInterval = 20_000; // milliseconds
const main = $("#main");

function showTitle() {
  const job = state.queue.jobs.find((/** @type {any} */ one) => one.state === "running"),
    percent = job && percentOf(job.prompt_id);
  document.title = `${percent === undefined ? "" : `${percent}% `}${state.film.title || "Film"} · ComfyuME`;
}

/** @param {import("../film/sources.js").Template[]} templates */
function build(templates) {
  const drafts = new Drafts(state.film.owner),
    bar = new PromptBar(new Workflows(drafts, templates), (id) => rows.scrollTo(id));
  const select = (/** @type {string} */ id) => {
    bar.select(id);
    rows.scrollTo(id);
  };
  const paste = () => addShots(drafts, ([first]) => select(first));
  const head = new FilmHead({ select, addShots: paste, queueShots: () => bar.queueShots() });
  const footer = el("div.shots-footer", button("New shot", { icon: "plus", acts: true, press: () => bar.newShot() }));
  const rows = new ShotRows(bar, footer),
    welcome = el("div"),
    dock = el("div.dock", selectionBar, bar.view.node);
  const tiles = el("div", { style: { display: "contents" } });
  const firstVisit = () =>
    el(
      "section.first",
      el("h2", "What is your first shot?"),
      el("p.quiet", "Choose what to make and describe it below, or start from a list."),
      button("Paste a shot list", { icon: "list", press: paste }),
      tiles,
      el("p.quiet.small", whoSeesTakes),
    );
  Object.assign(page, { bar, focus: (/** @type {any} */ take) => rows.focus(take) });
  main.replaceChildren(head.node, welcome, dock, rows.node);
  new ResizeObserver(() => document.documentElement.style.setProperty("--dock-height", `${dock.offsetHeight}px`)).observe(dock);
  onChange(() => {
    const isEmpty = !state.shots.length,
      hasEnded = document.body.hasAttribute("data-download-only");
    bar.draw();
    head.draw(bar.target);
    rows.draw();
    drawSelection();
    footer.hidden = isEmpty || isFiltering();
    parts(tiles, [["tiles", isEmpty && [bar.workflows.templates, bar.state.template], () => bar.tiles()]]);
    parts(welcome, [
      ["first", isEmpty && !hasEnded, firstVisit],
      ["none", isEmpty && hasEnded, () => el("p.first", "You have no takes.")],
    ]);
    showTitle();
  });
  addEventListener("keydown", (e) => keys(e, head));
  const ready = bar.state.open(),
    updateEstimate = () => document.hidden || bar.refresh().catch(() => {});
  changed();
  onWorkChange(["queue"], updateEstimate);
  onWorkChange(["workflows"], () => bar.followWorkflows());
  document.addEventListener("visibilitychange", updateEstimate);
  setInterval(updateEstimate, estimateInterval);
  return { bar, ready };
}

/** @type {(e: KeyboardEvent, head: FilmHead) => void} */
function keys(e, head) {
  if (e.key === "Escape" && e.target === head.search) head.closeFilters();
  if (/** @type {HTMLElement} */ (e.target).closest("input, textarea, select, dialog, [role=menu]") || e.altKey) return;
  if (e.key === "/") head.search.focus();
  else if (e.key === "Escape" && document.body.matches(".selecting, .picking")) clearSelection();
  else if (e.key === "a" && (e.ctrlKey || e.metaKey)) selectAll(visibleTakes());
  else return;
  e.preventDefault();
}

/**
 * Opens what the address names: takes after #, variations of a take, or a new take from an upload.
 * @param {{bar: PromptBar, ready: Promise<unknown>}} built
 */
async function openAddress({ bar, ready }) {
  const query = new URLSearchParams(location.search),
    named = location.hash.slice(1).split("+");
  const find = (/** @type {string} */ id) => state.files.find((take) => encodeURIComponent(take.id) === id);
  const takes = named.map(find).filter(Boolean),
    varied = find(query.get("variations"));
  const otherFilm = (takes[0] ?? varied) && otherFilmOf((takes[0] ?? varied).shot_id);
  if (otherFilm) {
    query.set("film", otherFilm);
    return location.replace(`?${query}${location.hash}`);
  }
  if (!takes.length || !history.state?.dialog) history.replaceState(null, "", withFilm(location.pathname)); // Back and a reload don't open it again.
  if (named[0] === "batch") together(batchWith(takes[0]));
  else if (takes.length) show(takes[1] ? takes[0] : versionInUse(takes[0]), takes[1]);
  else if (varied) vary(varied);
  else if (query.has("variations")) toast("This take no longer exists.", null, "bad");
  if (!query.has("upload")) return;
  const [{ files }] = await Promise.all([get("uploads"), ready]),
    upload = files.find((/** @type {any} */ file) => file.name === query.get("upload"));
  if (!upload) throw new Error("This upload no longer exists.");
  bar.use(inputOf(upload, query.has("frame") ? Number(query.get("frame")) : undefined));
}

/** @returns {Promise<void>} Resolves once the page is drawn. */
async function start() {
  try {
    const [{ templates }] = await Promise.all([getWhenOnline("new/templates?tests=0").catch(() => ({ templates: [] })), load()]);
    act(openAddress(build(templates)));
  } catch (error) {
    await new Promise((retry) => {
      if (error.status === 0) online().then(retry);
      main.replaceChildren(
        el("div.first", el("p", { role: "alert" }, error.message), button("Try again", { icon: "retry", press: retry })),
      );
    });
    await start();
  }
}

main.classList.add("film");
frame("Film");
const started = start();
onWorkChange(
  ["takes", "films", "uploads", "failures", "queue"],
  (topics) => started.then(topics.every((topic) => topic === "queue") && !state.showsCancelled ? refreshQueue : refresh), // Undo unlists a cancelled job.
);
onWorkChange(["shares"], () => started.then(readShares));
listen(
  (type, data) => {
    if (type === "preview") updatePreview(data);
    if (type === "workshop_progress") {
      updateProgress(data);
      showTitle();
    }
    if (type === "workshop") started.then(refreshQueue); // A pause changes what is waiting, and until when.
  },
  (open) => open || setTimeout(refreshQueue, 10_000),
); // Someone whose session has ended is asked to sign in.
