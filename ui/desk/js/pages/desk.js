// The desk: where you were, what runs, what comes, what was made.
import { $, act, button, el, link, parts, shot } from "../parts/dom.js";
import { failures } from "../parts/failures.js";
import { posterOf, shown, thumbnailOf, way } from "../parts/file.js";
import { frame } from "../parts/frame.js";
import { get, listen } from "../parts/gate.js";
import { newTake, newTakeButton, templateTiles } from "../parts/new-take.js";
import { showConditions } from "../parts/page-inbox.js";
import { PosterWait } from "../parts/posters.js";
import { showProgress, updateProgress } from "../parts/progress.js";
import { still } from "../parts/still.js";
import { batchNotice, finishedBatch } from "../parts/variations-batch.js";
import { clock, day } from "../parts/words.js";
import { develop, running, sheet } from "../parts/work.js";

// What the page is made of: each by what the gateway answers, or tells by itself.
const now = { queue: null, seat: null, saved: null, made: null, failed: [], templates: null, cut: false };
const asks = {
  queue: () => get("queue"),
  failed: async () => (await get("failures")).failures,
  saved: () => get("desk"),
  made: () => get("takes?newest=6"),
  templates: async () => (await get("new/templates")).templates,
};

const timers = {}; // by what is asked for: when, and its timer

/** soon asks for something within so many milliseconds, together with who asks for it until then. */
function soon(what, ms) {
  const at = Date.now() + ms;
  if (timers[what]?.at <= at) return;
  clearTimeout(timers[what]?.timer);
  timers[what] = { at, timer: setTimeout(load, ms, what) };
}

const atOnce = 300, aMoment = 1500, awhile = 10_000;
const posterWait = new PosterWait();

async function load(what) {
  delete timers[what];
  const before = now.queue?.jobs ?? [];
  try {
    now[what] = await asks[what]();
  } catch (e) {
    if (!now.cut) act(Promise.reject(e));
    soon(what, awhile);
    return;
  }
  if (what === "queue") {
    arrange(now.queue);
    if (before.some((was) => !now.queue.jobs.some((j) => j.prompt_id === was.prompt_id))) soon("made", atOnce); // it has ended
  }
  const check = what === "made" && posterWait.next(now.made.takes ?? []);
  if (check) soon("made", check.delay);
  draw();
}

// arrange turns waits into times by this browser's clock, which may be wrong, and asks again while something waits, if only
// for a GPU.
function arrange({ jobs, gpu }) {
  for (const j of jobs) j.at = j.wait_s ? clock(Date.now() + 1000 * j.wait_s) : "";
  const waits = jobs.filter((j) => j.state !== "running");
  if (waits.length || !gpu || now.queue.stopped) soon("queue", waits.some((j) => !j.reason) ? aMoment : awhile);
}

const named = (j) => now.made.shot_titles?.[j.workflow_id] || j.title || "Untitled";

function draw() {
  const { queue, seat, saved, made, templates } = now;
  if (!queue || !seat || !saved || !made) return;
  showConditions({ queue, storage: made });
  const takes = made.takes ?? [], job = queue.jobs.find((j) => j.state === "running");
  const begins = !seat.course?.read_only && !saved.shot && !takes.length && !queue.jobs.length && !now.failed.length;
  if (begins && !templates) {
    now.templates = [];
    load("templates"); // only the empty Desk shows them
  }
  const failed = now.failed.map((j) => ({ ...j, title: named(j) }));
  parts($("#main"), [
    ["failed", failed.length > 0 && failed, (list) => failures(list, () => load("failed"))],
    ["begin", begins && { name: seat.name, templates: now.templates }, begin],
    ["where", !begins && { ...saved, latestShot: takes[0]?.shot_title }, whereYouWere],
    ["batch", finishedBatch(takes, queue.jobs), (take) => batchNotice(take, link("Play together", `takes#batch+${take.id}`, { icon: "play" }))],
    ["desk", { begins }, () => el("div.desk", { "data-alone": begins }, el("div"), el("div", { "data-acts": true }))],
    ["latest", takes.length > 0 && takes, latest],
  ]);
  const waits = queue.jobs.filter((j) => j !== job).map((j) => ({ id: j.prompt_id, title: named(j), at: j.at, position: j.position, run: j.run_s, reason: j.reason, shot: made.shots?.[j.workflow_id] }));
  const [left, right] = $(".desk").children;
  parts(left, [job ? [job.prompt_id, { id: job.prompt_id, title: named(job), last: takes[0] }, running] : ["rest", takes[0] ?? {}, resting]]);
  parts(right, [["sheet", { waits, everybody: { running: queue.running, waiting: queue.waiting } }, sheet]]);
  showProgress();
  if (!$(".now .progress[aria-valuenow]")) document.title = `${job ? named(job) : "Desk"} · ComfyuME`;
}

const whereYouWere = ({ shot: name, shot_title: title, at, latestShot }) => el("header.head",
  el("div", name && el("p.quiet", `Last saved: ${moment(at)}`), el("h1.far", title || name || latestShot || "Your desk")),
  link(name ? "Continue in ComfyUI" : "Open ComfyUI", name ? shot(name) : "../", { icon: "out", "data-acts": true }), newTakeButton());

const moment = (at) => (day(at) === "Today" ? clock(at) : `${day(at)}, ${clock(at)}`);

const begin = ({ name, templates }) => el("section.begin",
  el("header.head", el("div", el("h1.far", `Welcome, ${name.split(" ")[0]}`), el("p.quiet", "Choose a template to get started, then describe your shot.")),
    link("Open ComfyUI", "../", { icon: "out" }), newTakeButton()),
  templateTiles(templates, ({ file }) => newTake({ template: file })));

const about = (t) => `${t.shot_title || t.shot || "Unsaved workflow"}${t.n ? `, take ${t.n}` : ""}`;

const resting = (last) => el("section.now", { "aria-labelledby": "now" },
  el("div.screen", last.id ? large(last) : el("p.quiet", "A live preview appears here while your job is running.")),
  el("div.line", el("div.grow", el("h2#now", "No jobs running"), last.id && el("p.quiet", `Latest take: ${about(last)} · ${moment(last.at)}`)),
    last.job && button("Variations", { icon: "copy", acts: true, press: () => newTake({ take: last, mode: "variations" }) }),
    last.id && link("View take", `takes#${last.id}`, { icon: "play" })));

const latest = (takes) => el("section.latest", { "aria-labelledby": "latest" },
  el("div.line", el("h2#latest.grow", "Latest takes"), link("All takes", "takes", { look: "plain" })),
  el("div.strip", takes.map((t) => el("a", { href: `takes#${t.id}` }, still(t), el("span.small", el("b", about(t)), el("span.quiet", ` · ${moment(t.at)}`))))));

/** large is a take that gets all the room there is. */
function large(take) {
  const src = take.proxy ? shown(take) : thumbnailOf(take, 1280);
  if (way(take) === "img") return el("img", { src, alt: about(take) });
  if (take.kind !== "film" || !way(take)) return still(take);
  const film = el("video", { src: `${shown(take)}#t=0.001`, poster: take.poster && posterOf(take), preload: "metadata", "aria-label": about(take) });
  film.muted = true;
  return film;
}

frame("Desk");
for (const what of ["queue", "failed", "saved", "made"]) load(what);
const variationsOf = new URLSearchParams(location.search).get("variations");
if (variationsOf) {
  history.replaceState(null, "", location.pathname); // a reload doesn't open it again
  newTake({ take: variationsOf, mode: "variations" });
}
listen((type, data) => {
  if (type === "workshop") {
    now.seat = data;
    soon("queue", atOnce); // a pause changes what waits, and until when
    draw();
  }
  if (type === "status") {
    soon("queue", atOnce);
    soon("failed", atOnce);
    soon("made", aMoment); // a short job can end before the queue is read
    soon("saved", aMoment); // who runs a workflow may have saved it before
  }
  if (type === "workshop_progress") updateProgress(data);
  if (type === "preview") develop(data.picture);
}, (open) => {
  now.cut = !open;
  if (open) for (const what of ["queue", "failed", "saved", "made"]) soon(what, atOnce);
  else soon("queue", awhile); // whose sign-in has ended is asked for it
});
document.addEventListener("visibilitychange", () => {
  if (document.hidden) return;
  soon("saved", atOnce); // who comes back from ComfyUI has saved there
  soon("failed", atOnce); // a failure may have been dismissed on another device
});
