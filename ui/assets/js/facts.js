// Is it paid for, is it safe: the four facts at the top of Machines. A tone says that something must be done.
import { showSums } from "./costs.js";
import { count, day, list, money, since, span } from "./words.js";

export const facts = (view, now, costs) => [cost(view, costs), backup(view, now), copies(view), address(view, now)];

/** byCurrency adds up what machines cost; amounts of different currencies stand beside each other. */
function byCurrency(nodes, field) {
  const sum = {};
  for (const n of nodes) if (n[field]) sum[n.currency] = (sum[n.currency] ?? 0) + n[field];
  return Object.entries(sum).map(([currency, micro]) => money(micro, currency)).join(" + ");
}

function cost({ nodes }, costs) {
  const name = "Cost so far";
  // The leader also knows of volumes, and of machines that have left or never joined.
  const spent = costs ? showSums(costs.spent, costs.display) : byCurrency(nodes, "spent");
  const hour = showSums(costs?.hour, costs?.display) || byCurrency(nodes.filter((n) => n.state === "alive" || n.state === "slow"), "price");
  const unlisted = costs?.machines?.some((line) => !nodes.some((n) => n.name === line.name));
  if (!spent && !hour) return { name, words: "None", line: "No machine prices set" };
  const current = hour ? `Currently ${hour} per hour` : "No prices set for the machines that are online";
  return { name, words: spent || "None", line: unlisted ? `${current}. See Plan > Cost breakdown for details` : current };
}

function backup({ backups, checklist }, now) {
  const name = "Last backup";
  if (!backups?.length) return { name, words: "None", tone: "hold", line: "Set up backups on the Connections page" };
  const [broken, untested] = ["backups", "drill"].map((key) => checklist?.find((step) => step.key === key)?.reason);
  if (broken?.level === "fail" || backups.some((b) => b.problem)) return { name, words: "Problem", tone: "bad", line: "See the Connections page" };
  const made = Math.max(...backups.map((b) => b.made));
  const proven = Math.max(...backups.map((b) => b.proven));
  const line = `${count(backups.length, "destination")}. ${untested?.summary ?? (proven ? `Test restore passed ${since(now - proven)}` : "Restore not tested yet")}`;
  return { name, words: made ? since(now - made) : "None yet", tone: made && proven && !untested ? undefined : "hold", line };
}

function copies({ log, head, counts }) {
  const name = "Redundancy";
  const holders = log.servers.map((s) => s.node).filter((n) => !head.lost?.includes(n));
  const risk = counts.at_risk ? `. ${count(counts.at_risk, "file")} stored on only one machine` : "";
  if (holders.length > 1 && !head.lost?.length) return { name, words: `${holders.length} copies`, line: `Stored on ${list(holders)}${risk}`, tone: risk ? "hold" : undefined };
  return { name, words: holders.length > 1 ? `${holders.length} copies` : "1 copy only", tone: head.lost?.length ? "bad" : "hold", line: "Work stored on only one server could be lost if its disk fails" };
}

function address({ head }, now) {
  const name = "Web address";
  const host = head.address?.replace(/^https?:\/\//, "") ?? "";
  if (!host) return { name, words: "None", tone: "hold", line: "No one can sign in until a web server is online" };
  if (!head.certificate) return head.address.startsWith("https:") ? { name, words: host, line: "The certificate is managed externally" } : { name, words: host, tone: "hold", line: "Not encrypted. Only use this address on a local network" };
  const soon = head.certificate - now < 14 * 86_400_000;
  return { name, words: `Valid for ${span(head.certificate - now)}`, line: `The certificate for ${host} expires on ${day(head.certificate)}`, tone: soon ? "hold" : undefined };
}
