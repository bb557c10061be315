// Starting a rehearsal, on a GPU that is online or on one that a rental check rents for it.
import { el } from "../dom.js";
import { opener } from "../pages.js";
import { button } from "../parts/button.js";
import { summary } from "../parts/condition.js";
import { toast } from "../parts/toast.js";
import { order } from "../plan.js";
import { workingGpus } from "../status.js";
import { view } from "../store.js";
import { operation } from "./do.js";
import { openDialog } from "./form.js";
import { prepareForRehearsal } from "./prepare.js";
import { afterPrerequisites, stepOf } from "./prerequisites.js";
import { addressCheck, expectedCost, machinePrice } from "./rentcheck.js";
import { enquire } from "./renting.js";
import { previewRenting } from "./renting-form.js";

async function begin() {
  const started = await order({ verb: "rehearsal/begin" });
  if (started) prepareForRehearsal();
  return started;
}

const showProgress = opener("checklist");

/** Shows the price, and rents once the instructor accepts it. */
async function offerRental() {
  const answer = await enquire("rent-check/estimate");
  const estimate = answer?.check_estimate;
  if (!estimate) return;
  const advice = await previewRenting({ type1: estimate.type });
  if (document.querySelector("dialog[open]")) return;
  const tooSmall = advice?.offers.find((offer) => offer.type === estimate.type)?.too_small;
  const { display } = answer.costs,
    obstacle = stepOf("models")?.reason;
  const { yes, confirm, notice } = addressCheck(answer, "Rent and try");
  const box = openDialog({
    title: "Try it on a GPU",
    yes,
    also: workingGpus(view).length > 0 && button("Try without renting", { press: async () => (await begin()) && box.close() }),
    body: [
      notice,
      el(
        "p",
        "This rents the machine that your class would get now, downloads the models, rehearses each template and deletes the machine. It continues if you close this page.",
      ),
      obstacle && el("p.trouble", { "data-tone": "hold" }, `${summary(obstacle)} Unless you've fixed this, a template may fail.`),
      tooSmall &&
        el(
          "p.trouble",
          { "data-tone": "hold" },
          `${advice.notes.type1.map((note) => note.text).join(" ")} You can change the type in the renting settings.`,
        ),
      machinePrice(estimate, display),
      el("p", expectedCost(estimate.with_rehearsal, display)),
    ],
    do: async () => {
      const started = await order({ verb: "rent-check/start", name: estimate.type, spot: estimate.spot, rehearse: true, confirm });
      if (!started) return false;
      showProgress();
      prepareForRehearsal();
      return true;
    },
  });
}

/** Rehearses on the kind of GPU that a class would use, and only rents one if none is online. */
export const tryOnGPU = operation(
  "rental-check.start",
  afterPrerequisites("rehearsal", async () => {
    const plan = await enquire("");
    if (!plan) return undefined;
    if (plan.rent_check?.result === "running") return toast("A rental check is already running. Wait for it to finish, or cancel it.");
    const { on, deployment, machines, types, max_price } = plan.renting,
      online = workingGpus(view);
    const alreadyRented = machines?.some(
      (m) => !m.released && (max_price || types?.includes(m.type)) && online.some((w) => w.node === m.node),
    );
    if (on && !deployment && !alreadyRented) return offerRental();
    return online.length ? begin() : toast("No GPU is online. Run a job in My ComfyUI to start one, then try again.");
  }),
);

/** Rehearses on the GPUs that are online, or offers to get one. */
export const rehearse = operation("rehearsal.start", () => (workingGpus(view).length > 0 ? begin() : tryOnGPU()));
