// The facts under System status. A tone says that something must be done.
import { count, day, list, since } from "./words.js";

export const facts = (view, now) => [backup(view, now), servers(view), address(view, now)];

function backup({ backups, checklist }, now) {
  const name = "Last backup";
  if (!backups?.length) return { name, words: "None", tone: "hold", line: "Set up backups on the Connections page" };
  const [broken, untested] = ["backups", "drill"].map((key) => checklist?.find((step) => step.key === key)?.reason);
  if (broken?.level === "fail" || backups.some((b) => b.problem)) return { name, words: "Problem", tone: "bad", line: "See the Connections page" };
  const made = Math.max(...backups.map((b) => b.made));
  const proven = Math.max(...backups.map((b) => b.proven));
  const line = `${count(backups.length, "backup location")}. ${untested?.summary ?? (proven ? `Restore test passed ${since(now - proven)}` : "Restore not tested yet")}`;
  return { name, words: made ? since(now - made) : "None yet", tone: made && proven && !untested ? undefined : "hold", line };
}

function servers({ log, head, counts }) {
  const name = "Servers";
  const online = log.servers.map((s) => s.node).filter((n) => !head.lost?.includes(n)), words = `${online.length || 1} online`;
  if (head.lost?.length) return { name, words, tone: "bad", line: `No response from ${list(head.lost)}` };
  if (online.length < 2) return { name, words, line: "If its disk fails, only work that has been backed up can be restored" };
  return { name, words, line: `Work is stored on ${list(online)}${counts.at_risk ? `. ${count(counts.at_risk, "file")} not copied yet` : ""}` };
}

function address({ head }, now) {
  const name = "Web address";
  const host = head.address?.replace(/^https?:\/\//, "") ?? "";
  if (!host) return { name, words: "None", tone: "hold", line: "No one can sign in until a web server is online" };
  if (!head.certificate) return head.address.startsWith("https:") ? { name, words: host, line: "The certificate is managed externally" } : { name, words: host, tone: "hold", line: "Not encrypted. Only use this address on a local network" };
  const soon = head.certificate - now < 14 * 86_400_000;
  return { name, words: host, line: `Its certificate expires on ${day(head.certificate, { year: "numeric" })}`, tone: soon ? "hold" : undefined };
}
