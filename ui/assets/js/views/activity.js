// The Activity page: who changed what, and the state of the servers' data.
import { el, parts } from "../dom.js";
import { facts } from "../facts.js";
import { named } from "../names.js";
import { guidance } from "../parts/condition.js";
import { fill, folded, row, section } from "../parts/card.js";
import { withGpuNames } from "../status.js";
import { now, view } from "../store.js";
import { clock, count, upper } from "../words.js";

export const title = "Activity";

const audit = el("ul.list"),
  status = el("ul.facts"),
  servers = el("ul.list");
const survives = el("div.verdict"),
  expert = el("p.quiet.small.pad");

/** @param {HTMLElement} main */
export function mount(main) {
  const replication = folded("Replication", "Technical details", [survives, servers, expert]);
  main.replaceChildren(el("div.page", section("System status", [status, replication]), section("Activity log", audit)));
  draw();
}

export function draw() {
  fill(status, facts(view, now()), "name", fact);
  fill(
    audit,
    view.audit.map((a, i) => ({ ...a, what: named(withGpuNames(view, a.what)), key: `${a.at} ${i}` })),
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

/** @type {(f: {name: string, words: string, line: string, tone?: string}) => HTMLElement} */
const fact = (f) => el("li", { "data-tone": f.tone }, el("h3", f.name), el("b.tone", f.words), el("span.sub", f.line));

const actors = new Map([
  ["local/dashboard", "the server's dashboard"],
  ["the rehearsal", "the workshop"],
]);

/** @type {(a: {at: number, actor: string, what: string}) => HTMLElement} */
const deed = (a) => el("li", el("span.quiet", clock(a.at)), el("span", el("b", actors.get(a.actor) ?? a.actor), ` ${a.what}`));

/** @type {Record<string, string>} */
const replicaRoles = { "stand-by": "Standby", copy: "Read-only copy" };

/** @param {{node: string, part: string, lag: number, index: number}} s */
function server(s) {
  const role = replicaRoles[s.part] ?? upper(s.part);
  const behind = s.lag ? `${count(s.lag, "entry", "entries")} behind` : "up to date";
  return row(s.node, s.index ? `${role}, entry ${s.index}, ${behind}` : role);
}
