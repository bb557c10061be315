// The Renting card on the Machines page: the limits, and what else Verda bills for.
import { showBudget, showHourly, showSums } from "../costs.js";
import { el, parts } from "../dom.js";
import { button } from "../parts/button.js";
import { fill, more, row, section } from "../parts/card.js";
import { guidance, summary as problemSummary } from "../parts/condition.js";
import { pill } from "../parts/pill.js";
import { plan, unknown } from "../plan.js";
import { view } from "../store.js";
import { editConnection } from "../verbs/connections.js";
import * as verbs from "../verbs/renting.js";
import { count, upper } from "../words.js";
import { fixButtons } from "./fixes.js";

/** @typedef {{ key: string, name: string, line: string, problem?: API.Problem, state?: [string, string], act?: "adopt" | "remove" }} Row */

const summary = el("p.verdict"),
  pending = el("ul.list"),
  others = el("ul.list"),
  actions = el("div.line.wrap");
const othersHead = el("p.pad.quiet.small", "Other resources in your Verda account. These are never deleted automatically.");

export const rentingCard = section("Renting", [summary, pending, othersHead, others], actions);

/** @type {Record<string, string>} */
const kinds = { instance: "Instance", volume: "Volume", "shared-volume": "Shared volume" };

/** @type {(pieces: unknown[]) => string} */
const joined = (pieces) => pieces.filter(Boolean).join(" · ");

/** @type {(problem: API.Problem) => string} An older server sends a cause, but no code. */
const identity = ({ code, subject, cause }) => JSON.stringify([code ?? cause, subject]);

/** @type {(renting: API.Renting, costs: API.Costs) => string} */
function summarise(renting, costs) {
  const { total, used } = showBudget(costs);
  if (!renting.connected) return "Connect your Verda account to rent GPUs automatically.";
  const balance = showSums(renting.balance, costs.display);
  const prepaid = balance && ` Prepaid balance: ${balance}.`;
  if (!renting.on) return `Renting is off.${prepaid}`;
  const limit = renting.deployment
    ? `${count(renting.replicas, "serverless replica")} running (maximum ${renting.max_machines})`
    : `up to ${count(renting.max_machines, renting.containers ? "container" : "machine")}`;
  const spent = costs.budget.currency ? ` ${used} of ${total} spent.` : "";
  const target = renting.target_wait_seconds ? `, with a target wait of ${Number((renting.target_wait_seconds / 60).toFixed(1))} min` : "";
  return `Renting is on: ${limit}${target}.${spent}${prepaid} ${renting.target_note ?? ""}`.trim();
}

/** @type {(renting: API.Renting) => Row[]} Lists the machines that haven't been ordered yet, and any obstacles. */
function pendingRows(renting) {
  /** @type {Row[]} */
  const missing = (renting.wanted ?? [])
    .filter((w) => !w.name)
    .map((w, i) => ({ key: `wanted ${i}`, name: "Machine needed", line: upper(w.words), state: ["Not rented yet", "none"] }));
  // Most problems are already under Needs attention.
  /** @type {Row[]} */
  const problems = (renting.problems ?? [])
    .filter((p) => !view.attention.some((a) => identity(a) === identity(p)))
    .map((p) => ({
      key: identity(p),
      name: problemSummary(p),
      line: "",
      problem: p,
      state: ["Problem", p.level === "fail" ? "bad" : "hold"],
    }));
  return [...problems, ...missing];
}

/** @type {(renting: API.Renting, costs: API.Costs) => Row[]} */
const otherRows = (renting, { display }) =>
  (renting.account ?? [])
    .filter((item) => !item.machine && item.kind in kinds)
    .map((item) => ({
      key: item.id,
      name: item.name,
      act: renting.on && item.kind === "instance" ? "adopt" : undefined,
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
  summary.textContent = renting ? summarise(renting, costs) : unknown;
  parts(actions, [
    ["connect", (renting && !renting.connected) || null, () => action("Connect Verda", () => editConnection("verda"))],
    ["on", off || null, () => action("Turn on renting", verbs.rentingSettings)],
    [
      "more",
      on || null,
      () =>
        more("renting", [
          { words: "Renting settings", run: () => verbs.rentingSettings() },
          "-",
          { words: "Turn off renting", danger: true, run: () => verbs.turnOffRenting() },
        ]),
    ],
  ]);
  fill(pending, renting ? pendingRows(renting) : [], "key", drawRow, "");
  const unmanaged = renting ? [...deploymentRows(renting), ...otherRows(renting, costs)] : [];
  fill(others, unmanaged, "key", drawRow, "");
  othersHead.hidden = !unmanaged.length;
}
