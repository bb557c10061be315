// Starting and cancelling the rental check.
import { showHourly, showSums } from "../costs.js";
import { el } from "../dom.js";
import { order } from "../plan.js";
import { view } from "../store.js";
import { can, operation } from "./do.js";
import { openDialog } from "./form.js";
import { enquire } from "./renting.js";

/** @typedef {import("../costs.js").DisplayRate} DisplayRate */
/** @typedef {import("../costs.js").Sums} Sums */

/** @type {(estimate: { gpu: string, spot: boolean, price: API.JobsPrice }, display: DisplayRate) => HTMLElement} */
export const machinePrice = ({ gpu, spot, price }, display) =>
  el("p", el("b", gpu.replace(" x ", " × ")), `${spot ? " (spot)" : ""} at ${showHourly(price, display)}`);

/** @type {(figures: { minutes: number, cost: Sums, limit_minutes: number, limit_cost: Sums }, display: DisplayRate) => HTMLElement[]} */
export const expectedCost = ({ minutes, cost, limit_minutes: limit, limit_cost: limitCost }, display) => [
  el("b", `Expected cost: about ${showSums(cost, display)} for ${minutes} minutes.`),
  el(
    "span.sub",
    `If it hasn't finished after ${limit} minutes, the check stops, having cost about ${showSums(limitCost, display)}. Disk charges are extra.`,
  ),
];

/**
 * Adapts a rental dialog to the test of the workshop's address: a failure removes the main button, and a warning renames it.
 * @param {API.Plan} plan The reply to the estimate.
 * @param {string} label The main button's usual label.
 */
export function addressCheck({ address_failure: failure, address_warning: warning }, label) {
  if (failure) return { yes: undefined, confirm: false, notice: el("p.trouble", { "data-tone": "bad" }, failure) };
  if (warning) return { yes: "Rent anyway", confirm: true, notice: el("p.trouble", { "data-tone": "hold" }, warning) };
  return { yes: label, confirm: false, notice: null };
}

/** Shows what the check would rent and cost, and then starts it. */
export const startCheck = operation("rental-check.start", async () => {
  const answer = await enquire("rent-check/estimate");
  const estimate = answer?.check_estimate;
  if (!estimate || document.querySelector("dialog[open]")) return;
  const { display } = answer.costs;
  const template = view.templates.find((/** @type {{ default?: boolean }} */ t) => t.default);
  const render = el("input", { type: "checkbox", name: "render" }),
    expected = el("p", { role: "status" });
  const showCost = () => expected.replaceChildren(...expectedCost(render.checked ? estimate.with_render : estimate.basic, display));
  render.addEventListener("change", showCost);
  showCost();
  const { yes, confirm, notice } = addressCheck(answer, "Rent and check");
  openDialog({
    title: "Run a rental check",
    yes,
    body: [
      notice,
      el(
        "p",
        "This rents the machine that your class would get now, tests its GPU, runs a small job and deletes the machine. The check continues if you close this page.",
      ),
      machinePrice(estimate, display),
      template && el("label.inline", render, `Also render ${template.title || template.name} (downloads its models first)`),
      expected,
    ],
    do: () => order({ verb: "rent-check/start", name: estimate.type, spot: estimate.spot, render: render.checked, confirm }),
  });
});

/** Cancels the running check, after asking. */
export const cancelCheck = can((/** @type {string} */ machine) =>
  openDialog({
    title: "Cancel the rental check?",
    yes: "Cancel check",
    no: "Keep running",
    danger: true,
    body: el("p", `${machine} will be deleted. You still pay for the time it has run.`),
    do: () => order({ verb: "rent-check/cancel", name: machine }),
  }),
);
