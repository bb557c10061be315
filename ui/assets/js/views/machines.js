// The Machines page: what needs attention, every machine, and renting.
import { showMoney } from "../costs.js";
import { el } from "../dom.js";
import { facts } from "../facts.js";
import { icon } from "../icons.js";
import { guidance, summary } from "../parts/condition.js";
import { button } from "../parts/button.js";
import { fill as fillList, section } from "../parts/card.js";
import { followPlan, plan } from "../plan.js";
import { problemKey, workshopProblems } from "../status.js";
import { now, view } from "../store.js";
import { downloadDiagnostics } from "../verbs/diagnostics.js";
import { addMachine } from "../verbs/machines.js";
import { count, span } from "../words.js";
import { fixButtons } from "./fixes.js";
import { drawMachines, machineList } from "./machine-list.js";
import { drawRenting, rentingCard } from "./renting.js";
import { drawStandbys, standbyCard } from "./standby.js";

export const title = "Machines";

const lists = { facts: el("ul.facts"), problems: el("ul.list") };
const noGpus = el("p.verdict.quiet", "No GPU machines yet. Participants can edit workflows, but their jobs stay queued.");

const diagnosticsButton = () => button("Diagnostic file", { look: "plain", press: downloadDiagnostics });
const problems = section("Needs attention", lists.problems, diagnosticsButton());

const paidNote = el("p.verdict.quiet");
const paidServices = section("Paid services", paidNote);

/** @type {() => string} Says where jobs that only call a paid service run, and what they have cost on GPUs. */
function describePaid() {
  const { jobs = 0, used = { gpu: 0 } } = view.paid_on_gpus ?? {};
  const cost = Object.entries(used.cost ?? {}).map(([currency, amount]) => showMoney(amount, currency, plan?.costs?.display)).join(" and ");
  const spent = jobs ? `In the last 24 hours, ${count(jobs, "job")} that only called a paid service used ${span(used.gpu)} of GPU time${cost && `, costing ${cost}`}. ` : "";
  return spent + (view.paid_workers.length
    ? "Jobs that only call a paid service run on the workers marked “Paid services only”, with participants' Comfy.org keys. While none of those can take them, they use a GPU."
    : "To keep these jobs off the GPUs, connect a ComfyUI that runs on a CPU and choose “Use for paid services only” in its menu.");
}

export function mount(main) {
  const add = button("Add a GPU machine", { icon: "plus", acts: true, press: addMachine });
  main.replaceChildren(el("div.page",
    lists.facts, problems,
    section("All machines", [noGpus, machineList], diagnosticsButton(), add),
    rentingCard,
    standbyCard,
    paidServices));
  draw();
  followPlan(rentingCard, draw);
}

const fill = (name, ...how) => fillList(lists[name], ...how);

export function draw() {
  const wrong = workshopProblems(view).map((a) => ({ ...a, key: problemKey(a) }));
  drawRenting();
  fill("facts", facts(view, now(), plan?.costs), "name", fact);
  fill("problems", wrong, "key", problem, "");
  problems.hidden = !wrong.length;
  drawMachines();
  drawStandbys();
  noGpus.hidden = view.workers.length > 0 || view.machines.some((m) => m.rental?.active);
  paidNote.textContent = describePaid();
  paidServices.hidden = !view.paid_workers.length && !view.paid_on_gpus?.jobs;
}

/** fact is one thing to know, with a colour only if something has to be done. */
const fact = (f) => el("li.card", { "data-tone": f.tone }, el("h2", f.name), el("b", { class: f.tone && "tone" }, f.words), el("span.quiet.small", f.line));

const problem = (a) =>
  el("li", { "data-tone": a.level === "fail" ? "bad" : "hold" }, el("span.tone", icon("alert")), el("div.grow", el("b", summary(a)), guidance(a)),
    el("span.line.wrap.fixes", fixButtons(a)));
