// The Machines page: GPUs, rented machines and servers.
import { machineCost, showMoney } from "../costs.js";
import { el } from "../dom.js";
import { facts } from "../facts.js";
import { icon } from "../icons.js";
import { guidance, summary } from "../parts/condition.js";
import { button } from "../parts/button.js";
import { fill as fillList, more, section } from "../parts/card.js";
import { pill } from "../parts/pill.js";
import { jobProgress, progress } from "../parts/progress.js";
import { table } from "../parts/table.js";
import { until } from "../parts/until.js";
import { followPlan, plan } from "../plan.js";
import { gpuState, problemKey, pauseOf, priceOf, short, workshopProblems } from "../status.js";
import { now, view } from "../store.js";
import { downloadDiagnostics } from "../verbs/diagnostics.js";
import * as verbs from "../verbs/machines.js";
import { setPrice } from "../verbs/plan.js";
import { bytes, count, money, since, span, upper } from "../words.js";
import { fixButtons } from "./fixes.js";
import { drawRenting, rentingCard } from "./renting.js";

export const title = "Machines";

const lists = Object.fromEntries(["facts", "problems", "gpus", "paid"].map((name) => [name, el("ul.list")]));
lists.facts.className = "facts";
lists.gpus.className = "gpu-cards";
lists.paid.className = "gpu-cards";

const dash = () => el("span.quiet", "–");
const roles = { gateway: "web server", queue: "queue", gpu: "GPU", backup: "backups" };

const nodes = table("Machines", [
  { head: "Machine", cell: (n) => [el("b", { title: n.id }, n.name), el("span.sub", upper(n.roles.map((r) => roles[r] ?? r).join(", "))), n.waits && el("span.sub", n.waits)] },
  { head: "State", class: "tight", cell: stateOf },
  { head: "Disk", class: "tight", cell: diskOf },
  { head: "Cost so far", class: "tight wide", cell: costOf },
  { head: "Version", class: "tight wide", cell: (n) => (n.version ? [n.version, el("span.sub", `Data format ${n.level}`)] : dash()) },
  { head: "Actions", class: "tight", hide: true, cell: (n) => more(n.name, nodeActs(n)) },
], { key: "id", row: (n) => ({ "data-machine": n.id }) });

const nodeStates = { alive: ["Online", "go"], slow: ["Slow", "hold"], left: ["Left", "none"], silent: ["Not seen yet", "hold"], dead: ["Offline", "bad"] };

function stateOf(n) {
  const [words, tone] = nodeStates[n.state] ?? [upper(n.state), "none"];
  return el("div.when", el("span", pill(words, tone)), n.drained ? el("span.small", "New jobs paused") : n.ago && el("span.small", n.ago));
}

function diskOf(n) {
  if (n.disk < 0) return dash();
  const { free, full_s: full } = n.space ?? { full_s: -1 };
  const soon = full >= 0 && full < 7 * 86400 ? `, 90% full in ${span(full * 1000)}` : "";
  return meter(n.disk, `Disk usage on ${n.name}`, n.disk >= 90 ? "bad" : n.disk >= 70 && "hold", free === undefined ? `${n.disk}% full` : `${bytes(free)} free${soon}`);
}

const withCost = (n) => (n.price || n.spent
  ? { ...n, cost: machineCost(n, plan?.costs), hourly: n.price > 0 && showMoney(n.price, n.currency, plan?.costs?.display) } : n);

function costOf(n) {
  return n.cost ? [n.cost, n.hourly && el("span.sub", `${n.hourly} per hour`)] : dash();
}

const nodeActs = (n) => [
  { icon: n.drained ? "play" : "pause", words: n.drained ? "Resume jobs" : "Pause new jobs", hint: n.drained ? "" : "Running jobs will finish.", run: () => verbs.drain(n) },
  n.roles.includes("gpu") && { icon: "gauge", words: "Set price", run: () => setPrice(n) },
  ...(["dead", "silent", "left"].includes(n.state) ? ["-", { icon: "close", words: "Remove permanently", danger: true, run: () => verbs.forget(n) }] : []),
];

function gpuActs(w, held, paid) {
  const role = paid ? { icon: "gauge", words: "Use as a GPU", run: () => verbs.useAsGpu(w) } : { icon: "gauge", words: "Use for paid services only", run: () => verbs.reserveForPaid(w) };
  if (w.state === "not here" || w.state === "silent") return paid ? [role] : [];
  const stopped = w.state === "stopped";
  return [
    w.state === "takes no jobs" && { icon: "check", words: "Return to service", run: () => verbs.release(w) },
    { icon: held ? "play" : "pause", words: held ? "Resume jobs" : "Pause new jobs", run: () => verbs.holdGpu(w, held) },
    w.ours && { icon: "list", words: "View log", acts: false, run: () => verbs.showLog(w) },
    w.ours && !stopped && { icon: "retry", words: "Restart ComfyUI", hint: w.job && "The running job will start over.", run: () => verbs.restart(w) },
    w.ours && !stopped && { icon: "close", words: "Stop ComfyUI", run: () => verbs.stop(w) },
    w.ours && stopped && { icon: "play", words: "Start ComfyUI", run: () => verbs.begin(w) },
    w.state === "idle" && !paid && { icon: "gauge", words: "Free GPU memory", run: () => verbs.free(w) },
    role,
  ];
}

const meter = (percent, name, tone, words) => el("div.when", progress(percent, name, tone), el("span.small", words));

const diagnosticsButton = () => button("Diagnostic file", { look: "plain", press: downloadDiagnostics });
const problems = section("Needs attention", lists.problems, diagnosticsButton());

const paidNote = el("li.quiet");
const paidServices = section("Paid services", el("div", el("ul.list", paidNote), lists.paid));

/** @type {() => string} Says where jobs that only call a paid service run, and what they have cost on GPUs. */
function describePaid() {
  const { jobs = 0, used = { gpu: 0 } } = view.paid_on_gpus ?? {};
  const cost = Object.entries(used.cost ?? {}).map(([currency, amount]) => showMoney(amount, currency, plan?.costs?.display)).join(" and ");
  const spent = jobs ? `In the last 24 hours, ${count(jobs, "job")} that only called a paid service used ${span(used.gpu)} of GPU time${cost && `, costing ${cost}`}. ` : "";
  return spent + (view.paid_workers.length
    ? "Jobs that only call a paid service run here, with participants' Comfy.org keys. While no worker here can take them, they use a GPU."
    : "To keep these jobs off the GPUs, connect a ComfyUI that runs on a CPU and choose “Use for paid services only” in its menu.");
}

export function mount(main) {
  const add = button("Add a GPU machine", { icon: "plus", acts: true, press: verbs.addMachine });
  main.replaceChildren(el("div.page",
    lists.facts, problems,
    section("GPUs", lists.gpus, add),
    paidServices,
    rentingCard,
    section("All machines", nodes, diagnosticsButton())));
  draw();
  followPlan(rentingCard, draw);
}

const fill = (name, ...how) => fillList(lists[name], ...how);

export function draw() {
  const at = now();
  const ago = (time) => (time ? since(at - time) : "");
  const cardOf = (w) => ({ id: w.id, w: still(w), s: gpuState(view, w), held: Boolean(pauseOf(view, `worker/${w.id}`)), price: priceOf(view, w) });
  const gpus = view.workers.map(cardOf);
  const wrong = workshopProblems(view).map((a) => ({ ...a, key: problemKey(a) }));
  drawRenting();
  fill("facts", facts(view, at, plan?.costs), "name", fact);
  fill("problems", wrong, "key", problem, "");
  problems.hidden = !wrong.length;
  fill("gpus", gpus, "id", gpuCard, "No GPU machines yet. Participants can edit workflows, but their jobs stay queued.");
  const unstopped = { ...view, head: { ...view.head, stopped: null } }; // These workers run while the GPUs are stopped.
  fill("paid", view.paid_workers.map((w) => ({ ...cardOf(w), s: gpuState(unstopped, w), paid: true })), "id", gpuCard, "");
  paidNote.textContent = describePaid();
  paidServices.hidden = !view.paid_workers.length && !view.paid_on_gpus?.jobs;
  nodes.fill(view.nodes.map((n) => ({ ...withCost(n), ago: ago(n.seen) })));
}

/** still is a worker without what moves all the while: its card is drawn when something happened. */
const still = ({ percent, at, ...w }) => ({ ...w, load: w.load < 0 ? -1 : Math.round(w.load / 10) * 10, vram_free: Math.round(w.vram_free / 1e9) });

/** fact is one thing to know, with a colour only if something has to be done. */
const fact = (f) => el("li.card", { "data-tone": f.tone }, el("h2", f.name), el("b", { class: f.tone && "tone" }, f.words), el("span.quiet.small", f.line));

const problem = (a) =>
  el("li", { "data-tone": a.level === "fail" ? "bad" : "hold" }, el("span.tone", icon("alert")), el("div.grow", el("b", summary(a)), guidance(a)),
    el("span.line.wrap.fixes", fixButtons(a)));

function gpuCard({ w, s, held, price, paid }) {
  const rows = paid ? [["ComfyUI", w.comfyui || "Unknown"]] : [
    ["Memory", w.vram ? `${w.vram_free} of ${Math.round(w.vram / 1e9)} GB free` : "Unknown"],
    w.heat >= 0 && ["Temperature", `${w.heat} °C`],
    w.load >= 0 && ["Utilisation", `${w.load}%`],
    ["Loaded models", w.models?.map(short).join(", ") || "None"],
    w.swaps > 0 && ["Model loads (1 h)", `${w.swaps}${w.loading_s ? ` (${w.loading_s} s total)` : ""}`],
    price && ["Price", `${money(price.hour, price.currency)} per hour`],
    ["ComfyUI", w.comfyui || "Unknown"],
  ].filter(Boolean);
  return el("li.gpu-card", { "data-tone": s.tone },
    el("div.line", el("span.dot"), el("b", w.name || w.id), el("span.quiet.grow.cut", w.device || w.node), more(w.name || w.id, gpuActs(w, held, paid))),
    el("div.line", el("span.cut.grow", s.words), s.until && until(s.until)),
    s.job ? jobProgress(s.job, w.name || w.id) : progress(0, w.name || w.id, s.tone),
    el("dl", rows.map(([name, value]) => el("div", el("dt", name), el("dd.cut", { title: value }, value)))));
}
