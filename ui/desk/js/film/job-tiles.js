// The tiles of waiting, running and failed jobs.
import { confirmPrice } from "../form/estimate.js";
import { setting } from "../player/differ.js";
import { act, button, dialog, el, store, toast } from "../parts/dom.js";
import { get, post, unreachable } from "../parts/gate.js";
import { saveEdit } from "../parts/pending-edits.js";
import { called } from "../parts/take-names.js";
import { about, count, place, upper } from "../parts/words.js";
import { nightSchedule, renderInFull } from "./full-render.js";
import { readTexts } from "./sources.js";
import { load, refresh, state } from "./state.js";

/** @typedef {import("./prompt-bar.js").PromptBar} PromptBar */

/**
 * @typedef {object} Progress The data of a workshop_progress message.
 * @property {string} prompt_id
 * @property {number} percent Of the whole job.
 * @property {string} stage For example "Sampling, pass 1 of 2".
 * @property {number} [step] Of the running node, if it counts steps.
 * @property {number} [steps]
 * @property {{step: number, at: number}} [first] The earliest step seen of the running node.
 */

/** @type {Map<string, {progress?: Progress, preview?: string}>} By prompt ID. A message can arrive before the page knows that its job is running. */
const live = new Map();
const maxTracked = 20;
const maxRetried = 100;
/** @type {() => string[]} The IDs of the jobs that any tab has retried, which Undo must not queue again. */
const retried = () => store.get("retried", []);

/** @param {string} id */
function liveData(id) {
  if (!live.has(id)) live.set(id, {});
  if (live.size > maxTracked) {
    const [[oldest, { preview }]] = live;
    URL.revokeObjectURL(preview);
    live.delete(oldest);
  }
  return live.get(id);
}

/** @param {Progress} progress */
export function updateProgress(progress) {
  const { prompt_id: id, stage, step = 0, steps } = progress,
    data = liveData(id),
    before = data.progress;
  const sameNode = before?.stage === stage && before.steps === steps && (before.step ?? 0) <= step;
  data.progress = { ...progress, first: sameNode ? before.first : { step, at: Date.now() } };
  for (const node of nodesOf(id)) showLive(node, id);
}

/** @param {{about: {prompt_id: string}, picture: Blob}} preview */
export function updatePreview({ about: { prompt_id: id }, picture }) {
  const data = liveData(id),
    before = data.preview;
  data.preview = URL.createObjectURL(picture);
  for (const node of nodesOf(id)) showLive(node, id);
  URL.revokeObjectURL(before);
}

/** @type {(id: string) => number | undefined} */
export const percentOf = (id) => live.get(id)?.progress?.percent;

/** @type {(id: string) => NodeListOf<HTMLElement>} */
const nodesOf = (id) => document.querySelectorAll(`[data-running="${CSS.escape(id)}"]`);

/** @type {(progress: Progress) => string} For example "Sampling · Step 5 of 20, about 40 s left in this stage". */
function describe({ stage, step = 0, steps, first }) {
  if (!steps) return stage;
  const secondsLeft = step > first.step ? ((Date.now() - first.at) / 1000 / (step - first.step)) * (steps - step) : 0;
  return `${stage} · Step ${step} of ${steps}${secondsLeft ? `, ${about(secondsLeft)} left in this stage` : ""}`;
}

/** @type {(node: HTMLElement, id: string) => HTMLElement} */
function showLive(node, id) {
  const { progress, preview } = live.get(id) ?? {},
    image = node.querySelector("img"),
    bar = node.querySelector(".bar");
  if (preview && image) Object.assign(image, { src: preview, hidden: false });
  if (!progress) return node;
  node.style.setProperty("--done", String(progress.percent));
  bar?.setAttribute("aria-valuenow", String(progress.percent));
  node.querySelector(".percent")?.replaceChildren(`${progress.percent}%`);
  node.querySelector(".stage-name")?.replaceChildren(progress.steps ? `Step ${progress.step ?? 0} of ${progress.steps}` : progress.stage);
  node.title = describe(progress);
  return node;
}

/** @type {(id: string) => HTMLElement} A bar without text, for the strip of shots. */
export const progressLine = (id) => showLive(el("span.bar", { "data-running": id }), id);

const loadKeyDialog = () => import("../parts/key-dialog.js").catch(unreachable);

/**
 * Cancels jobs. Undo queues the same again, with the same seeds.
 * A job that was shown as waiting may have started since, and is then left to finish.
 * @param {any[]} jobs
 * @param {string} message
 * @param {boolean} [canUndo]
 */
async function cancel(jobs, message, canUndo = true) {
  const ids = jobs.map((job) => job.prompt_id),
    stopping = jobs[0]?.state === "running",
    before = await Promise.all(ids.map((id) => get(`../jobs/${id}`)));
  await (stopping ? post("../jobs/cancel", { job_ids: ids }) : post("../queue", { delete: ids }));
  const { jobs: kept } = await get(`../jobs?status=completed,failed${stopping ? "" : ",in_progress"}`),
    cancelled = before.filter(({ id }) => !kept.some((/** @type {any} */ job) => job.id === id));
  if (!cancelled.length) return toast(stopping ? "This job has already ended." : "These takes are no longer waiting.");
  if (cancelled.length < ids.length) message = `Cancelled ${cancelled.length} of ${ids.length} takes. The rest were no longer waiting.`;
  if (!canUndo || jobs.some((job) => job.paid)) return toast(message); // Undo would buy paid ones without showing a price.
  toast(message, () =>
    act(
      (async () => {
        for (const { prompt, extra_data: extra } of cancelled.filter(({ id }) => !retried().includes(id)).map((job) => job.workflow))
          await post("../prompt", { prompt, extra_data: extra, client_id: extra?.client_id });
      })(),
    ),
  );
}

/** @type {() => any[]} This film's, with the full renders that would be queued after an earlier shot. */
export const waitingJobs = () =>
  state.shots.flatMap((shot) => [
    ...shot.jobs.filter((job) => job.state !== "running"),
    ...shot.tonight.filter((render) => render.state === "following" && !render.tonight),
  ]);

export async function cancelWaiting() {
  const all = waitingJobs(),
    jobs = all.filter((job) => job.state !== "following"),
    message = `Cancelled ${count(all.length, "waiting take")}.`;
  for (const { id } of all.filter((job) => !jobs.includes(job))) await post(`dailies/${id}/remove`, {});
  await (jobs.length ? cancel(jobs, message, jobs.length === all.length) : toast(message));
}

export async function toggleCancelled() {
  const listed = () => state.shots.flatMap((shot) => shot.failures).length,
    before = listed();
  state.showsCancelled = !state.showsCancelled;
  await load();
  if (state.showsCancelled && listed() === before) toast("This film has no jobs that you cancelled.");
}

/** @type {(label: string, press: () => unknown) => HTMLElement} */
const closeButton = (label, press) => button(label, { icon: "close", square: true, look: "plain", acts: true, press });

/** @type {(job: any, title: string) => unknown} */
function stop(job, title) {
  const run = () => act(cancel([job], `${title} was stopped. No output was saved.`));
  if (!job.paid) return run();
  const body = el("p", "Stopping doesn't cancel the paid service's work. You are still charged, and get no take.");
  return dialog({ title: "Stop this paid job?", body, yes: "Stop anyway", no: "Let it finish", danger: true, do: run });
}

/** @type {(job: any, title: string) => HTMLElement} */
const running = (job, title) =>
  showLive(
    el(
      "div.tile",
      { "data-job": "running", "data-running": job.prompt_id },
      el(
        "div.picture",
        el("img", { alt: `Preview of ${title}`, hidden: true }),
        el("span.stage-name.cut", "Starting…"),
        el("span.bar", { role: "progressbar", "aria-label": `Progress of ${title}`, "aria-valuemin": 0, "aria-valuemax": 100 }),
      ),
      el(
        "p",
        el("b.live", "Rendering"),
        el("span.quiet.percent"),
        closeButton(`Stop the job in ${title}`, () => stop(job, title)),
      ),
    ),
    job.prompt_id,
  );

/**
 * A note has a take's size, so its details open in a dialog, with the actions for its whole batch.
 * @type {(heading: string, summary: any, details: string[], actions?: [string, () => unknown][], job?: string) => HTMLElement}
 *   The job's prompts are shown too, which download-only access has no other way to read.
 */
function note(heading, summary, details, actions = [], job = "") {
  const onclick = () => {
    const body = details.filter(Boolean).map((text) => el("p.job-detail", text)),
      also = actions.map(([words, press]) => button(words, { acts: true, press })),
      box = dialog({ title: heading, body, also, yes: undefined });
    for (const action of also) action.addEventListener("click", () => box.close());
    const show = (/** @type {any} */ { label, value }) => el("p.job-detail", el("b", `${label}: `), value),
      showAll = (/** @type {any[]} */ fields) => body.at(-1).after(...fields.map(show));
    if (job) readTexts(job).then(showAll, () => {}); // Edit and retry reports the error.
  };
  return el("button.picture.note", { type: "button", title: details[0], onclick }, el("b", heading), el("span", summary));
}

/**
 * A job with a reason but no start time needs more than its turn, such as a missing model, and others may pass it.
 * @type {(job: any, batch: any[], title: string) => HTMLElement}
 */
function waiting(job, batch, title) {
  const { at, position, reason } = job,
    take = job.final_of ? "full render" : "take";
  const line = !position || (reason && !at) ? "Waiting" : position === 1 ? "You're next" : `${upper(place(position))} in line`;
  const why = reason ? `${upper(reason).replace(/\.$/, "")}.` : "Checking queue position…",
    advice = "Start times are estimates. Your jobs keep running if you close your laptop.",
    withdraw = (/** @type {any[]} */ jobs) => act(cancel(jobs, `Cancelled ${count(jobs.length, take)} of ${title}.`));
  /** @type {[string, () => unknown][]} */
  const actions = batch.length > 1 ? [[`Cancel all ${batch.length}`, () => withdraw(batch)]] : [];
  if (job.state === "held") actions.push(["Enter key", () => act(loadKeyDialog().then(({ editKey }) => editKey()))]);
  return el(
    "div.tile",
    { "data-job": "waiting" },
    note(line, at ? `Starts at about ${at}` : why, [why, advice], actions),
    el(
      "p",
      el("b.cut", `Queued ${take}`),
      closeButton(`Cancel 1 ${take} of ${title}`, () => withdraw([job])),
    ),
  );
}

/** @type {(error: Error & {said?: any}) => string} ComfyUI's summary alone doesn't name the input at fault. */
function refusal(error) {
  const [node] = Object.values(error.said?.node_errors ?? {});
  const { message, details } = node?.errors?.[0] ?? error.said?.error ?? error;
  return [node?.class_type, message, details].filter(Boolean).join(": ");
}

/** @type {(path: string, body: object, done?: () => void) => Promise<void>} */
const send = (path, body, done) =>
  post(path, body)
    .then(done, (error) => toast(refusal(error), null, "bad"))
    .finally(refresh);

/** @type {(ids: string[]) => Promise<unknown>} */
export const dismissFailures = (ids) =>
  saveEdit("failures/dismiss", { ids }, (view) => (view.failures = view.failures.filter((job) => !ids.includes(job.prompt_id))));

/** @type {(job: any, failures: any[], title: string, bar: PromptBar) => HTMLElement} The failures have this job's cause. */
function failed(job, failures, title, bar) {
  const { prompt_id: id, workflow_id: shot, reason, detail, at, key_rejected: keyRejected, paid, cancelled, removed } = job,
    all = failures.map((failure) => failure.prompt_id).reverse();
  const dismiss = (/** @type {string[]} */ ids) => {
    const undo = () => act(saveEdit("failures/dismiss", { ids, undo: true }).then(refresh));
    act(dismissFailures(ids).then(() => toast(`Dismissed ${count(ids.length, cancelled ? "cancelled job" : "failed job")}.`, undo)));
  };
  const close = closeButton(`Dismiss ${title}`, () => dismiss(removed ? all : [id]));
  if (removed)
    return el(
      "div.tile",
      { "data-job": "failed", role: "status" },
      note("Removed from the queue", reason, [reason]),
      el("p", el("b.cut", title), close),
    );
  const retry = async (/** @type {string[]} */ ids) => {
    if (await bar.editIfOutdated(failures.filter((failure) => ids.includes(failure.prompt_id)))) return;
    const sources = ids.map((one) => ({ job: one }));
    if (paid && !(await confirmPrice(sources, ids.length > 1 ? `Retry all ${ids.length}` : "Retry", reason))) return;
    if (keyRejected && !(await (await loadKeyDialog()).replaceRejectedKey(at))) return;
    for (const one of ids)
      await send(`failures/${encodeURIComponent(one)}/retry`, {}, () => {
        store.set("retried", [...retried(), one].slice(-maxRetried));
        toast(`Queued ${title} again.`);
      });
  };
  /** @type {[string, () => unknown][]} */
  const forAll = [
    [`Retry all ${all.length}`, () => act(retry(all))],
    [`Dismiss all ${all.length}`, () => dismiss(all)],
  ];
  const heading = cancelled ? "Removed from the queue" : `${shot ? "This take" : title} failed`;
  return el(
    "div.tile",
    { "data-job": "failed", role: "status" },
    note(heading, [reason, " ", detail], [reason, detail], all.length > 1 ? forAll : [], id),
    el(
      "p",
      button(el("span", "Edit", el("span.long-label", " and retry")), {
        acts: true,
        label: "Edit and retry",
        press: () => bar.editFailed([job, ...failures.filter((other) => other.prompt_id !== id)]),
      }),
      button("Retry", { look: "plain", acts: true, label: `Retry ${title}`, press: () => act(retry([id])) }),
      close,
    ),
  );
}

/** @type {(render: any, bar: PromptBar) => unknown} Asks when, or with which settings, to repeat an overnight render that failed. */
function retryOvernight({ id, take }, bar) {
  if (!take.draft) return bar.begin({ mode: "overnight", take });
  const queued = () => refresh().then(() => state.renderedJobs.has(take.job) && send(`dailies/${id}/remove`, {}));
  return renderInFull({ ids: [take.id], again: true, queued });
}

/** @type {(render: any, bar: PromptBar) => HTMLElement} An overnight render that is waiting or has failed. */
function overnight({ id, take, state: status, changes, why }, bar) {
  const name = take ? called(take) : "Deleted take",
    hasFailed = status === "failed",
    summary = hasFailed ? why : nightSchedule(),
    settings = changes.map((/** @type {any} */ c) => `${setting(c.name)} ${c.from} → ${c.to}`).join(" · ");
  return el(
    "div.tile",
    { "data-job": hasFailed ? "failed" : "tonight" },
    note(hasFailed ? "Tonight's render failed" : "Tonight", summary, [settings, summary]),
    el(
      "p",
      el("b.cut", `${name} in full`),
      hasFailed &&
        button("Retry…", { look: "plain", acts: true, label: `Retry… ${name} in full`, press: () => retryOvernight({ id, take }, bar) }),
      closeButton(`${hasFailed ? "Dismiss" : "Withdraw"} the overnight render of ${name}`, () => send(`dailies/${id}/remove`, {})),
    ),
  );
}

/** @type {(render: any) => HTMLElement} A full render that waits for the shot before it. */
function following({ id, take, why, stalled, tonight }) {
  const name = take ? called(take) : "Deleted take",
    advice = "If it doesn't wait, it starts from the draft's frame, so the join may jump.",
    renderAlone = () => send(`dailies/${id}/alone`, {}),
    withdraw = () => send(`dailies/${id}/remove`, {});
  return el(
    "div.tile",
    { "data-job": stalled ? "stalled" : "following" },
    note(
      stalled ? "On hold" : "Waiting",
      why,
      [why, advice],
      [
        [tonight ? "Render tonight" : "Render now", renderAlone],
        ["Cancel render", withdraw],
      ],
    ),
    el("p", el("b.cut", `${name} in full`), closeButton(`Cancel the full render of ${name}`, withdraw)),
  );
}

/**
 * Returns a tile for each job, newest first, like the takes that will replace them.
 * @param {import("./state.js").Shot} shot
 * @param {PromptBar} bar
 * @returns {[string, object, () => HTMLElement][]} For parts.
 */
export function jobTiles({ id, jobs, failures, tonight, title }, bar) {
  const name = (/** @type {any} */ job) => (!id && job.title) || title; // Jobs without a workflow share a row.
  const cause = (/** @type {any} */ job) => name(job) + job.reason + job.detail + job.removed,
    batch = (/** @type {any} */ job) => jobs.filter((other) => job.batch && other.batch === job.batch && other.state !== "running"),
    byCause = Map.groupBy(failures, cause);
  /** @type {(key: string, data: unknown, draw: () => HTMLElement) => [string, object, () => HTMLElement]} */
  const tile = (key, data, draw) => [key, [title, data], draw];
  return [
    ...jobs
      .toReversed()
      .map((job) =>
        job.state === "running"
          ? tile(job.prompt_id, "running", () => running(job, name(job)))
          : tile(job.prompt_id, [job.at, job.position, job.reason, batch(job).length], () => waiting(job, batch(job), name(job))),
      ),
    ...failures.map((job) => tile(job.prompt_id, byCause.get(cause(job)), () => failed(job, byCause.get(cause(job)), name(job), bar))),
    ...tonight.map((render) =>
      tile(render.id, [render.state, render.why, render.take?.n, nightSchedule()], () =>
        render.state === "following" ? following(render) : overnight(render, bar),
      ),
    ),
  ];
}
