// The rehearsal's report: each template's run, the steps of the latest rental, and the timings.
import { showSums } from "../costs.js";
import { el } from "../dom.js";
import { fill, folded, row, section } from "../parts/card.js";
import { guidance, summary } from "../parts/condition.js";
import { pill } from "../parts/pill.js";
import { plan } from "../plan.js";
import { listGpus, workflowTitle } from "../status.js";
import { view } from "../store.js";
import { bytes, clock, day, joined, span, upper } from "../words.js";
import { draftComparison, drawDraftComparison } from "./draft-comparison.js";
import { fixButtons } from "./fixes.js";
import { duration, splitBar } from "./gpu-time.js";
import { logLines } from "./machine-list.js";
import { drawTakeTimes, takeTimesCard } from "./take-times.js";
import { thumbnail } from "./templates.js";

/** @type {Record<string, [string, string?]>} */
const results = {
  passed: ["Passed", "go"],
  flat: ["Blank result", "hold"],
  failed: ["Failed", "bad"],
  refused: ["Can't run", "bad"],
  skipped: ["Skipped"],
  stopped: ["Stopped"],
};

const [runs, steps] = [el("ul.list"), el("ul.list.rent-check")];
const [idleNote, rentalNote] = [el("p.pad.quiet"), el("p.verdict")];
const rental = section("Rented GPU", [rentalNote, steps]);

export const rehearsalReport = folded("Rehearsal report", "Results, and the time and cost per take", [
  runs,
  idleNote,
  draftComparison,
  rental,
  takeTimesCard,
]);

/** @type {(run: API.Rehearsal["runs"][number] & { title: string, cause?: API.Problem }) => HTMLElement} cause is the problem that still blocks its template. */
function drawRun(r) {
  const figures = r.result === "passed" && `${span(Math.max(1000, r.millis))}, peak GPU memory ${bytes(r.vram)}`;
  const texts = { ...(r.cause || r), what: r.words, cure: r.cure };
  return row(
    r.title,
    [joined([listGpus(view, [r.worker]), r.device, figures, summary(texts)]), guidance(texts), r.phases && splitBar({ ...r.phases })],
    r.cause && el("span.line.wrap.fixes", fixButtons(r.cause)),
    pill(...(results[r.flat ? "flat" : r.result] ?? [r.job ? "Running" : "Upcoming"])),
  );
}

/** @type {(step: API.CheckStep & { log?: string, template?: API.Template }) => HTMLElement} */
const drawStep = (step) =>
  row(
    step.title,
    [
      joined([step.result && span(Math.max(1000, step.millis)), upper(step.detail ?? ""), step.template && "The result is in My ComfyUI."]),
      step.warning && el("span.sub.tone", { "data-tone": "hold" }, step.warning),
      logLines(step.log),
    ],
    step.template?.thumbnail && thumbnail(step.template),
    pill(...(results[step.result] ?? [step.running ? "Running" : "Not run"])),
  );

/** @param {API.RentCheck} check */
function drawRental(check) {
  const cost = check.result !== "running" && showSums(check.cost, plan.costs.display);
  rentalNote.textContent = joined([
    `${day(check.began)}, ${clock(check.began)}`,
    span(check.millis),
    cost && `about ${cost}`,
    check.result !== "running" && check.words,
  ]);
  const failed = check.steps.find((step) => step.result === "failed");
  const template = view.templates.find((t) => t.name === check.template);
  const all = check.steps.map((step) => ({ ...step, log: step === failed && check.log, template: step.step === "render" && template }));
  fill(steps, all, "step", drawStep);
}

export function drawReport() {
  const { rehearsal: r, rent_check: check, costs, gpu_time: time } = plan ?? {};
  rehearsalReport.hidden = !r?.began && !r?.per_take?.length && !check;
  if (rehearsalReport.hidden) return;
  const causeOf = ({ template, cure }) => cure && view.templates.find((t) => t.name === template && t.problem?.blocks)?.problem;
  const all = r.runs.map((run, key) => ({ ...run, key, title: workflowTitle(view, run.template), cause: causeOf(run) }));
  fill(runs, all, "key", drawRun);
  drawDraftComparison(all.find((run) => run.full_millis));
  const idle = time?.rehearsal.idle ?? 0;
  idleNote.hidden = idle < 1000;
  idleNote.textContent = `Paid GPUs were idle for ${duration(idle)} during the rehearsal.`;
  rental.hidden = !check;
  if (check) drawRental(check);
  drawTakeTimes(r.per_take, costs.display, drawReport);
}
