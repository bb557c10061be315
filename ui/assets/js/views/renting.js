// The Renting card on the Plan page, and the Machines page's list of what else Verda bills for.
import { showHourly, showMoney, showSums } from "../costs.js";
import { el, parts } from "../dom.js";
import { button } from "../parts/button.js";
import { figure, fill, more, row, section } from "../parts/card.js";
import { guidance, summary as problemSummary } from "../parts/condition.js";
import { pill } from "../parts/pill.js";
import { plan, unknown } from "../plan.js";
import { view } from "../store.js";
import { editConnection } from "../verbs/connections.js";
import * as verbs from "../verbs/renting.js";
import { count, joined, upper } from "../words.js";
import { fixButtons } from "./fixes.js";

/** @typedef {{ key: string, name: string, line: string, problem?: API.Problem, state?: [string, string], act?: "adopt" | "remove" }} Row */

const summary = el("p.verdict"),
  limits = el("dl.figures"),
  pending = el("ul.list"),
  others = el("ul.list"),
  actions = el("div.line.wrap");

export const rentingCard = section("Renting", [summary, limits, pending], actions);
export const othersCard = section("Also at Verda", others, el("span.quiet.small", "Never deleted automatically"));

/** @type {Record<string, string>} */
const kinds = { instance: "Instance", volume: "Volume", "shared-volume": "Shared volume" };

/** @type {(problem: API.Problem) => string} An older server sends a cause, but no code. */
const identity = ({ code, subject, cause }) => JSON.stringify([code ?? cause, subject]);

/** @type {(renting: API.Renting) => string} */
function summarise({ connected, on, deployment, replicas, target_wait_seconds: wait, target_note: note = "" }) {
  if (!connected) return "Connect your Verda account to rent GPUs automatically.";
  if (!on) return "Renting is off.";
  if (deployment) return `Renting is on: ${count(replicas, "serverless replica")} running.`;
  if (view.head.course?.ended) return "Renting is paused until you reopen the course or start the next one.";
  return `Renting is on${wait ? `, with a target wait of ${Number((wait / 60).toFixed(1))} min` : ""}. ${note}`;
}

/** @type {(renting: API.Renting, costs: API.Costs) => object[]} */
const limitsOf = ({ on, containers, deployment, max_machines, max_price: price, balance, top_up }, { display, course }) =>
  [
    on && { name: containers || deployment ? "Containers" : "Machines", value: String(max_machines), note: "At most" },
    on && price?.hour && { name: "Highest price", value: showMoney(price.hour, price.currency, display), note: "An hour, each" },
    {
      name: "Verda balance",
      value: showSums(balance, display) || "Unknown",
      // The course's estimate names the amount to pay, if there is one.
      note: top_up && !course?.payment ? `Prepaid. Add ${showSums(top_up, display)} to cover your timetable.` : "Prepaid",
    },
  ].filter(Boolean);

/** @type {(renting: API.Renting) => Row[]} Most problems are already under Needs attention. */
const pendingRows = (renting) =>
  (renting.problems ?? [])
    .filter((p) => !view.attention.some((a) => identity(a) === identity(p)))
    .map((p) => ({
      key: identity(p),
      name: problemSummary(p),
      line: "",
      problem: p,
      state: ["Problem", p.level === "fail" ? "bad" : "hold"],
    }));

/** @type {(renting: API.Renting, costs: API.Costs) => Row[]} */
const otherRows = (renting, { display }) =>
  (renting.account ?? [])
    .filter((item) => !item.machine && !item.server && item.kind in kinds)
    .map((item) => ({
      key: item.id,
      name: item.name,
      act: renting.on && item.adoptable ? "adopt" : undefined,
      line: joined([kinds[item.kind], item.location, item.kind !== "shared-volume" && upper(item.status), showHourly(item.price, display)]),
    }));

/** @type {(renting: API.Renting) => Row[]} */
const deploymentRows = ({ deployments, connected, on, containers }) =>
  (deployments ?? []).map((name) => ({
    key: name,
    name,
    act: connected && !(on && containers) ? "remove" : undefined,
    line: "Container deployment, with its disk, secret and key · Disk price unknown",
  }));

/** @type {(item: Row) => HTMLElement} */
const drawRow = (item) =>
  row(
    item.name,
    [item.line, item.problem && guidance(item.problem)],
    item.state && pill(...item.state),
    ...(item.problem ? fixButtons(item.problem) : []),
    item.act === "adopt" && button("Adopt", { label: `Adopt ${item.name}`, acts: true, press: () => verbs.adoptMachine(item) }),
    item.act === "remove" && action("Remove deployments", verbs.removeDeployments),
  );

/** @type {(words: string, press: () => unknown, icon?: string) => HTMLElement} */
const action = (words, press, icon) => button(words, { acts: true, icon, press: () => press() });

/** Draws the card from the latest plan. */
export function drawRenting() {
  const renting = plan?.renting,
    costs = plan?.costs;
  const off = renting?.connected && !renting.on,
    on = renting?.connected && renting.on;
  summary.textContent = renting ? summarise(renting) : unknown;
  fill(limits, renting?.connected ? limitsOf(renting, costs) : [], "name", figure);
  parts(actions, [
    ["connect", (renting && !renting.connected) || null, () => action("Connect Verda", () => editConnection("verda"))],
    ["on", off || null, () => action("Turn on renting", verbs.rentingSettings)],
    [
      "more",
      on || null,
      () =>
        more("renting", [
          { words: "Budget and GPUs", run: verbs.rentingSettings },
          "-",
          { words: "Turn off renting", danger: true, run: () => verbs.turnOffRenting() },
        ]),
    ],
  ]);
  fill(pending, renting ? pendingRows(renting) : [], "key", drawRow, "");
  const unmanaged = renting ? [...deploymentRows(renting), ...otherRows(renting, costs)] : [];
  fill(others, unmanaged, "key", drawRow, "");
  othersCard.hidden = !unmanaged.length;
}
