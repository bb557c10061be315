// The Activity page: who changed what, and the state of the servers' data.
import { el, parts } from "../dom.js";
import { guidance } from "../parts/condition.js";
import { button } from "../parts/button.js";
import { fill, folded, row, section } from "../parts/card.js";
import { withGpuNames } from "../status.js";
import { view } from "../store.js";
import { downloadDiagnostics } from "../verbs/diagnostics.js";
import { clock, count, upper } from "../words.js";

export const title = "Activity";

const audit = el("ul.list"),
  servers = el("ul.list");
const survives = el("div.verdict"),
  expert = el("p.quiet.small.pad");

/** @param {HTMLElement} main */
export function mount(main) {
  main.replaceChildren(
    el(
      "div.page",
      section("System status", survives, button("Diagnostic file", { press: downloadDiagnostics })),
      folded("Replication", "For an administrator", el("div", servers, expert)),
      section("Activity log", audit),
    ),
  );
  draw();
}

export function draw() {
  fill(
    audit,
    view.audit.map((a, i) => ({ ...a, what: withGpuNames(view, a.what), key: `${a.at} ${i}` })),
    "key",
    deed,
    "No activity yet.",
  );
  fill(servers, view.log.servers, "node", server, "This machine has no copy of the workshop data.");
  parts(survives, [["survives", view.head.survives ? { advice: view.head.survives_summary, cure: view.head.survives } : null, guidance]]);
  const copied = view.log.copied_index
    ? `replicated up to entry ${view.log.copied_index}`
    : "replication to a second machine not confirmed";
  expert.textContent =
    view.log.generation &&
    `Generation ${view.log.generation}, term ${view.head.term}, data format ${view.head.level}, latest entry ${view.log.last_index}, ${copied}.`;
}

/** @type {(a: {at: number, actor: string, what: string}) => HTMLElement} */
const deed = (a) => el("li", el("span.quiet", clock(a.at)), el("span", el("b", a.actor), ` ${a.what}`));

/** @type {Record<string, string>} */
const replicaRoles = { "stand-by": "Standby", copy: "Read-only copy" };

/** @param {{node: string, part: string, lag: number, index: number}} s */
function server(s) {
  const role = replicaRoles[s.part] ?? upper(s.part);
  const behind = s.lag ? `${count(s.lag, "entry", "entries")} behind` : "up to date";
  return row(s.node, s.index ? `${role}, entry ${s.index}, ${behind}` : role);
}
