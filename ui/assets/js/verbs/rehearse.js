// Rehearse: on the GPUs that are online, or on one that is rented for it at a stated price.
import { showHourly, showSums } from "../costs.js";
import { el } from "../dom.js";
import { button } from "../parts/button.js";
import { summary } from "../parts/condition.js";
import { toast } from "../parts/toast.js";
import { order } from "../plan.js";
import { activityOf, stepOf, workingGpus } from "../status.js";
import { listen, view } from "../store.js";
import { revealCard } from "../views/reveal.js";
import { addGpu } from "./add-gpu.js";
import { can, operation } from "./do.js";
import { openDialog } from "./form.js";
import { needsPreparing, prepareForRehearsal } from "./prepare.js";
import { enquire, shortfallWarning } from "./renting.js";
import { previewRenting } from "./renting-form.js";

/** @type {Record<string, string>} What to do about a checklist step's missing prerequisite. */
export const prerequisites = {
  templates: "Add a template first.",
  huggingface: "Add a working Hugging Face token first.",
  civitai: "Add a working Civitai token first.",
  gpu: "Add a GPU first.",
  start: "The rehearsal will begin when the GPU is ready. Keep the dashboard open.",
  zone: "Set the time zone first.",
  backups: "Set up backups first.",
};

const showProgress = () => document.querySelector(".checklist") || revealCard("plan", "Rehearsal");

/** @type {(names?: string[], announce?: () => unknown) => Promise<boolean>} */
async function begin(names, announce = showProgress) {
  const started = await order({ verb: "rehearsal/begin", names });
  if (started && !names) {
    announce();
    prepareForRehearsal();
  }
  return started;
}

const hasStartedGpu = () => workingGpus(view).some((w) => !["starting", "setting-up"].includes(activityOf(view, w).state));
const hasOrExpectsGpu = () =>
  workingGpus(view).length > 0 || view.head.standby === "starting" || view.machines.some((m) => m.state === "ordered");

/** @type {{ names?: string[] } | null} The rehearsal that is waiting for a GPU to start. */
let pending = null;

export const isRehearsalPending = () => Boolean(pending);

listen(() => {
  if (pending && !hasOrExpectsGpu() && !view.machines.some((m) => m.rental?.active)) {
    pending = null;
    toast("The rehearsal is no longer waiting for a GPU. Select Rehearse to try again.");
  }
  if (!pending || !hasStartedGpu()) return;
  const { names } = pending;
  pending = null;
  begin(names, () => toast("The rehearsal has begun. Follow it on the Plan page.")); // The instructor may be busy on another page.
});

/** @type {(names?: string[]) => void} */
function beginWhenStarted(names) {
  pending = { names };
  toast("A GPU is starting. Keep the dashboard open, and the rehearsal will begin when it's ready.", { undo: () => (pending = null) });
}

/** @type {(text: string, tone?: string) => HTMLElement} */
const notice = (text, tone = "hold") => el("p.trouble", { "data-tone": tone }, text);

/** @returns {HTMLSelectElement} Its values are the keys of the estimate. It leaves out what is certain to fail. */
function scopeSelect() {
  const template = view.templates.find((t) => t.default);
  return el(
    "select",
    !stepOf(view, "rehearsal")?.needs && el("option", { value: "with_rehearsal" }, "Every template"),
    el("option", { value: "basic" }, "Only the GPU, with a small test job"),
    template && el("option", { value: "with_render" }, `Only ${template.title || template.name}`),
  );
}

/** Shows the price, and rents once the instructor accepts it. */
export const rehearseOnRental = operation("rental-check.start", async () => {
  const plan = await enquire("rent-check/estimate");
  const estimate = plan?.check_estimate;
  if (!estimate) return;
  if (plan.rent_check?.result === "running") return toast("A rehearsal is already running. Follow it on the Plan page.");
  const { type, gpu, spot, price, location } = estimate;
  const advice = await previewRenting({ type1: type });
  if (document.querySelector("dialog[open]")) return;
  const { address_failure: failure, address_warning: warning, costs } = plan;
  const tooSmall = advice?.offers.find((offer) => offer.type === type)?.too_small;
  const obstacle = stepOf(view, "models")?.reason;
  const missing = prerequisites[stepOf(view, "rehearsal")?.needs];
  const scope = scopeSelect();
  const expected = el("p", { role: "status" });
  const [shortfall, updateShortfall] = shortfallWarning();
  const showCost = () => {
    const { minutes, cost, limit_minutes: limit, limit_cost: most } = estimate[scope.value];
    updateShortfall(type, spot, minutes);
    expected.replaceChildren(
      el("b", `Expected cost: about ${showSums(cost, costs.display)} for ${minutes} minutes.`),
      el(
        "span.sub",
        `If a GPU fails, up to two others are tried. It stops after ${limit} minutes, and costs at most ${showSums(most, costs.display)}. Storage is extra.`,
      ),
    );
  };
  scope.addEventListener("input", showCost);
  showCost();
  const box = openDialog({
    title: "Rent a GPU for the rehearsal?",
    yes: !failure && (warning ? "Rent anyway" : "Rent and rehearse"),
    also: workingGpus(view).length > 0 && button("Rehearse without renting", { press: async () => (await begin()) && box.close() }),
    body: [
      failure ? notice(failure, "bad") : warning && notice(warning),
      el(
        "p",
        "This rents the GPU that your class would get now, and releases it afterwards unless a class needs it. It continues if you close this page.",
      ),
      missing && notice(`A full rehearsal isn't possible yet. ${missing}`),
      !missing && obstacle && notice(`${summary(obstacle)} Unless you've fixed this, a template may fail.`),
      tooSmall && notice(`${advice.notes.type1.map((note) => note.text).join(" ")} You can change the type in Budget and GPUs.`),
      el("label", "What to test", scope),
      el(
        "p",
        el("b", gpu.replace(" x ", " × ")),
        `${spot ? " (spot)" : ""} at ${showHourly(price, costs.display)}`,
        location && ` in ${location}`,
      ),
      estimate.without_volume && notice("It will run without your shared volume, so it downloads the models on paid time."),
      expected,
      shortfall,
    ],
    do: async () => {
      const options = { rehearse: scope.value === "with_rehearsal", render: scope.value === "with_render", confirm: Boolean(warning) };
      if (!(await order({ verb: "rent-check/start", name: type, spot, ...options }))) return false;
      showProgress();
      if (options.rehearse) prepareForRehearsal();
      return true;
    },
  });
});

/** @type {() => string[] | undefined} The visible templates that have no current result. Only a whole rehearsal prepares templates. */
export const unrehearsed = () =>
  view.templates.some(needsPreparing) ? undefined : view.templates.filter((t) => !t.hidden && !t.proven).map((t) => t.name);

/** Rehearses the named templates, or all of them. It also offers to rent if the class will use another type of GPU. */
export const rehearse = operation("rehearsal.start", async (/** @type {string[]} */ names = undefined) => {
  if (view.head.paid_class) return toast("A rehearsal skips templates that call a paid service. Try each one in My ComfyUI instead.");
  const renting = (await enquire(""))?.renting;
  if (!renting) return;
  const canRent = renting.on && !renting.deployment;
  const otherType = canRent && !names && stepOf(view, "rehearsal")?.reason?.code === "rehearsal-gpu-changed";
  if (hasStartedGpu() && !otherType) return begin(names);
  if (hasOrExpectsGpu() && !otherType) return beginWhenStarted(names);
  if (canRent) return rehearseOnRental();
  if (renting.on || view.head.standby) return toast("No GPU is online. Run a job in My ComfyUI to start one, then try again.");
  toast(prerequisites.gpu);
  return addGpu();
});

/** Stops the rehearsal. If a machine was rented for it, it asks first. */
export const stopRehearsal = can((/** @type {string | undefined} */ machine) => {
  if (!machine) return order({ verb: "rehearsal/stop" });
  return openDialog({
    title: "Stop the rehearsal?",
    yes: "Stop and delete",
    no: "Keep running",
    danger: true,
    body: el("p", `${machine} will be deleted. You still pay for the time it has run.`),
    do: () => order({ verb: "rent-check/cancel", name: machine }),
  });
});
