// Renting GPU machines at Verda: the settings, and renting, adopting and releasing one machine.
import { showHourly } from "../costs.js";
import { el } from "../dom.js";
import { post } from "../feed.js";
import { named } from "../names.js";
import { button } from "../parts/button.js";
import { copyable, fold } from "../parts/dialog.js";
import { toast } from "../parts/toast.js";
import { order, plan } from "../plan.js";
import { now, view } from "../store.js";
import { clock, count, list } from "../words.js";
import { browserZone } from "../zone.js";
import { planDays } from "./class-days.js";
import { ask, can, operation } from "./do.js";
import { field, formDialog, openDialog, readFields, reportSaved, submit } from "./form.js";
import { inOrder, listTypes, RentingForm, spotLabel, termsOf, typeSelect } from "./renting-form.js";

/** @typedef {"" | "renting/refresh" | "rent-check/estimate"} Enquiry */

/** @type {(verb: Enquiry) => Promise<API.Plan | null>} Gives an order that changes nothing, so it needs no confirmation message. */
export const enquire = (verb) => ask({ verb }, "api/plan");

/** @type {() => Promise<API.Plan | null>} Reads the Verda account and returns the plan, or null after showing why it failed. */
const refresh = () => enquire("renting/refresh");

/** @type {() => HTMLElement} */
const hoursField = () => field("Minimum rental time (hours)", "hours", { value: "1", required: true });

/** @param {"budget" | "rent" | "widen" | "course"} purpose Widening accepts the offer of other types and locations, which still has to be saved. */
async function openSettings(purpose) {
  const onlyDays = purpose === "course" && view.head.renting;
  const account = await (purpose === "budget" || onlyDays ? enquire("") : refresh()); // Those don't depend on Verda.
  if (!account) return;
  const rent = account.renting.on || purpose !== "budget";
  const withDays = purpose === "course" || (rent && !account.renting.max_machines);
  const name = withDays ? "course" : "spending";
  const preview = await ask(
    { form: name, zone: browserZone, fields: { suggest_price: "true", rent: String(rent) } },
    "api/renting/preview",
  );
  if (!preview) return;
  const needsDays = purpose === "course" && account.days?.every((day) => day.finished) !== false;
  /** @type {RentingForm | undefined} */
  let form;
  await formDialog({
    form: name,
    title: withDays ? "Plan the course" : "Budget and GPUs",
    yes: rent && !account.renting.on && !withDays ? "Turn on" : undefined,
    saveUnchanged: rent,
    units: ["currency", "rate"],
    body: ({ fields }) => (form = new RentingForm(account, fields, preview, { rent, needsDays })).body,
    settled: () => form.settled,
    saved: (words) => {
      toast(words);
      if (form.wantsRehearsal) import("./rehearse.js").then((module) => module.rehearseOnRental()); // which imports this module
    },
  });
  form?.opened(purpose === "widen");
}

/** Plans the class days and one amount, and turns renting on. */
export const rentForCourse = can(() => openSettings("course"));

/** Only asks for the days if the class runs on the instructor's own machines, or needs none. */
export const planCourse = operation("forms.course.save", () => {
  const connected = view.connections.some((c) => c.name === "verda" && (c.connected || c.override));
  const mustRent = connected && !view.workers.length && !view.head.paid_class && !plan?.renting.max_machines;
  return view.head.renting || mustRent ? rentForCourse() : planDays();
});

/** Opens Budget and GPUs, without its GPU fields while renting is off. */
export const setBudget = can(() => openSettings("budget"));

/** Turns renting on, or changes its settings. */
export const rentingSettings = can(() => openSettings("rent"));

/** Opens the settings at the highest hourly price, with a suggestion if there is none. */
export const widenRenting = can(() => openSettings("widen"));

/** Stops renting, after asking. */
export const turnOffRenting = can(() =>
  openDialog({
    title: "Turn off renting?",
    yes: "Turn off",
    danger: true,
    do: () => order({ verb: "renting/off" }),
    body: el(
      "p",
      plan?.renting?.deployments?.length
        ? "Containers will finish their current jobs and stop. Their deployments and disks are kept until you remove them. "
        : "",
      "Rented machines will finish their current jobs and then be deleted. Adopted machines are kept, and billed, until the time you chose for them. Nothing will be rented for scheduled classes or overnight renders.",
    ),
  }),
);

/** Lets the current or next class rent whatever the Verda balance, after asking. */
export const ignoreBalance = operation("renting.ignore-balance", () =>
  openDialog({
    title: "Keep renting with a low balance?",
    yes: "Keep renting",
    danger: true,
    do: () => order({ verb: "renting/ignore-balance" }),
    body: [
      el(
        "p",
        "Choose this only if your Verda account tops up automatically. It applies to this class and any night that is already scheduled.",
      ),
      el(
        "p",
        "If the balance reaches zero, Verda deletes every volume and instance in the project, including your models and any server there.",
      ),
    ],
  }),
);

/**
 * Returns a warning of what one more machine would leave the budget or balance short of, and a function that updates it.
 * @returns {[HTMLElement, (name: string, spot: boolean, minutes: number) => Promise<void>]}
 */
export function shortfallWarning() {
  const element = el("p.trouble", { "data-tone": "hold", role: "status", hidden: true });
  let latest = 0;
  const update = async (/** @type {string} */ name, /** @type {boolean} */ spot, /** @type {number} */ minutes) => {
    const request = ++latest;
    const [, answer] = await post({ name, spot, until: Math.round(now() + (minutes || 60) * 60_000) }, "api/plan");
    if (request !== latest) return;
    element.hidden = !answer?.renting.shortfall;
    element.textContent = element.hidden ? "" : `With this machine, ${answer.renting.shortfall}.`;
  };
  return [element, update];
}

/** @type {(renting: API.Renting) => string} Says what deleteDeployments does. */
export const removalEffects = ({ on, containers, deployments }) =>
  `This ${on && containers ? "turns off renting and " : ""}permanently deletes ${list(deployments)} at Verda, with each deployment's disk, secret and Tailscale key. ` +
  "Takes, uploads and your shared volume are kept. If you choose Containers again, ComfyUI and the deleted models are downloaded on paid time.";

/** @type {(renting: API.Renting) => Promise<string>} Returns why it failed, or "". Renting containers would create them again. */
export async function deleteDeployments({ on, containers }) {
  const [why] = on && containers ? await post({ verb: "renting/off" }, "api/plan") : [""];
  return why || (await post({ verb: "renting/remove-deployment" }, "api/plan"))[0];
}

/** Deletes the container deployments that the workshop created, after asking. */
export const removeDeployments = operation("renting.remove-deployment", async () => {
  const renting = (await enquire(""))?.renting;
  if (!renting || document.querySelector("dialog[open]")) return;
  if (!renting.deployments?.length) return toast("The container deployments have already been removed.");
  const all = count(renting.deployments.length, "container deployment");
  openDialog({
    title: `Remove ${all}?`,
    yes: "Remove",
    danger: true,
    body: el("p", removalEffects(renting)),
    do: async () => {
      const why = await deleteDeployments(renting);
      toast(why || `Removed ${all}.`, { bad: Boolean(why) });
      return !why;
    },
  });
});

/** Rents one machine, or shows the calls that would. */
export const rentMachine = operation("forms.rent.save", async () => {
  const account = await refresh();
  if (!account) return;
  if (!account.renting.on) return rentingSettings();
  const spot = el("input", { type: "checkbox", name: "spot", checked: account.renting.spot });
  /** @type {API.FormsRentingPreview | null} */
  const prices = await ask({ fields: {} }, "api/renting/preview");
  if (!prices) return;
  const preferred = inOrder(prices.offers).find((offer) => termsOf(offer, spot.checked).here.length)?.type;
  const type = typeSelect("type", "Choose a type");
  listTypes(type, preferred ?? "", prices, spot.checked);
  spot.addEventListener("change", () => listTypes(type, type.value, prices, spot.checked));
  type.required = true;
  const dryRun = async () => {
    const answer = await submit(box, { form: "rent", more: { dry_run: "true" } });
    if (!answer) return;
    box.addEventListener("close", () =>
      openDialog({
        title: "API calls",
        wide: true,
        body: [
          el("p", "Nothing was rented. Renting and deleting one machine would make the following Verda API calls."),
          copyable(answer.words, "API calls", toast),
        ],
      }),
    );
    box.close();
  };
  const [shortfall, updateShortfall] = shortfallWarning();
  const box = openDialog({
    title: "Rent a GPU",
    yes: "Rent",
    body: [
      el("label", "GPU type", type),
      !account.renting.types?.length && el("p.quiet", "The suggested type is the one that a class would try first."),
      el("label.inline", spot, spotLabel),
      hoursField(),
      el(
        "p.quiet",
        "Billing starts now. The machine is kept for the minimum time, even if idle, and then deleted when it's no longer needed.",
      ),
      shortfall,
      fold("Advanced", "", el("div.line", button("Show the API calls", { press: dryRun }))),
    ],
    do: async () => reportSaved(await submit(box, { form: "rent" })),
  });
  const showShortfall = () => updateShortfall(type.value, spot.checked, 60 * parseFloat(readFields(box).hours));
  box.addEventListener("input", showShortfall);
  showShortfall();
});

/** @type {(type: string) => string} Describes a Verda instance type, if it is in the price list. */
export function typeName(type) {
  const offer = plan?.renting?.offers?.find((o) => o.type === type);
  return offer ? `${offer.gpus} × ${offer.gpu}` : type;
}

/** Rents the machine that the plan offers for long waits, after asking. */
export const addGPU = operation("renting.rent", () => {
  const extra = plan?.renting?.extra;
  if (!extra) return toast("Another GPU is no longer needed.");
  return openDialog({
    title: "Add a GPU?",
    yes: "Rent",
    do: () => order({ verb: "renting/rent", name: extra.type, spot: extra.spot, until: extra.keep_until, extra: true }),
    body: [
      el(
        "p",
        `One more machine (${typeName(extra.type)}) costs ${showHourly(extra.price, plan.costs.display)}, starting now. It should be ready in about ${extra.setup_minutes} min.`,
      ),
      el(
        "p",
        `It is kept until ${clock(extra.keep_until)}, and then released once it has been idle for five minutes. The end of class always releases it.`,
      ),
      ...(extra.shortfall ? [el("p", el("strong", `If this machine stays busy, ${extra.shortfall}.`))] : []),
    ],
  });
});

/** @type {(machine: API.Machine) => boolean} */
export const isContainer = ({ replica, rental }) =>
  replica || plan?.renting?.machines.some((row) => row.container && row.name === rental.name);

/** Releases a rented machine, after asking. */
export const releaseMachine = can((/** @type {API.Machine} */ machine) =>
  openDialog({
    title: `Release ${named(machine.rental.name)}?`,
    yes: "Release",
    danger: true,
    do: () => order({ verb: "renting/release", name: machine.rental.name }),
    body: [
      el(
        "p",
        isContainer(machine)
          ? "The container will finish its current jobs, store their results and stop. Other containers keep running. Its deployment is kept, with ComfyUI and the models."
          : "The machine will finish its current jobs and store their results. It will then be permanently deleted, along with its OS volume. The shared volume is kept.",
      ),
      el("p.quiet", "If a GPU is still needed for a class or queued jobs, another will be rented. To prevent that, turn off renting."),
    ],
  }),
);

/** Lets the workshop delete an instance that it did not rent, after asking. */
export const adoptMachine = can((/** @type {{ name: string }} */ instance) => {
  openDialog({
    title: `Adopt ${instance.name}?`,
    yes: "Adopt",
    danger: true,
    body: [
      el(
        "p",
        "This instance is kept for the time you choose, unless the budget runs out. After that, it will be permanently deleted with everything on its OS volume once it's no longer needed. Other volumes are kept.",
      ),
      hoursField(),
    ],
    do: async (/** @type {HTMLElement} */ box) => reportSaved(await submit(box, { form: "adopt", target: instance.name })),
  });
});

/** Records this machine again, with all the others that the workshop rented after its restored data was saved. */
export const manageAgain = operation("renting.adopt", (/** @type {string} */ name) => order({ verb: "renting/adopt", name }));
