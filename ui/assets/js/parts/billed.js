// The machines, containers, deployments and volumes that are being billed.
import { showHourly, showSums } from "../costs.js";
import { named } from "../names.js";
import { el } from "../dom.js";
import { row } from "./card.js";

/** @typedef {API.Billed} Billed */

const hour = 3_600_000;

/** @type {(items: Billed[], millis: number) => import("../costs.js").Sums} */
function costOf(items, millis) {
  /** @type {import("../costs.js").Sums} */
  const total = {};
  for (const { price } of items) total[price.currency] = (total[price.currency] ?? 0) + (price.hour * millis) / hour;
  return total;
}

/**
 * @param {{ billed?: Billed[], display?: import("../costs.js").DisplayRate }} costs
 * @param {number} [millis] The time left until the last day of download access.
 * @param {(item: Billed) => unknown} [action] The button for an item.
 * @returns {HTMLElement}
 */
export function billedList({ billed = [], display }, millis, action) {
  if (!billed.length)
    return el("p.quiet", "No running costs were found. Machines without a price aren't included, so check your provider's console too.");
  const priced = billed.filter((item) => item.price.hour);
  const staying = priced.filter((item) => !item.automatic);
  const daily = (/** @type {Billed[]} */ items) => showSums(costOf(items, 24 * hour), display);
  const href = billed.find((item) => !item.automatic && item.console)?.console;
  const until = millis > 0 ? `, or about ${showSums(costOf(staying, millis), display)} by the last day of download access` : "";
  return el(
    "div.stack",
    staying.length < priced.length && el("p", `Until the rented GPUs are released, you're paying ${daily(priced)} a day in total.`),
    staying.length > 0 &&
      el(
        "div.trouble",
        { "data-tone": "hold" },
        el("b", `${staying.length < priced.length ? "After that, you'll" : "You'll"} keep paying ${daily(staying)} a day${until}`),
        "Participants don't need a GPU machine, a machine for paid services or the models' shared volume to download their work.",
      ),
    el(
      "ul.list",
      billed.map((item) =>
        row(
          `${named(item.name, item.advice)} (${item.kind}): ${showHourly(item.price, display) || "price unknown"}`,
          item.advice,
          action?.(item),
        ),
      ),
    ),
    href && el("p", el("a.button", { href, target: "_blank", rel: "noreferrer" }, "Open the Verda console")),
  );
}
