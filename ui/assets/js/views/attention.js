// Needs attention: the one list of problems, in the side panel. The readiness check adds its findings to it.
import { el, parts } from "../dom.js";
import { get } from "../feed.js";
import { button } from "../parts/button.js";
import { fill, folded, more, row } from "../parts/card.js";
import { summary } from "../parts/condition.js";
import { closePanel, fillPanel } from "../parts/panel.js";
import { pill } from "../parts/pill.js";
import { needs, problemKey } from "../status.js";
import { now, view } from "../store.js";
import { assistant } from "../tab.js";
import { downloadDiagnostics } from "../verbs/diagnostics.js";
import { clock, upper } from "../words.js";
import { fixButtons, problemRow } from "./fixes.js";
import { openPerson } from "./person.js";

/** @type {{ at: number, error: string, verdict: string, findings: API.Finding[], known: string[] } | undefined} known holds the feed's problem IDs at the start of the check. */
let check;
let checking = false;
let isOpen = false;
let redraw = () => {};

/** @type {(listener: () => void) => unknown} Sets the function to call when a check starts or ends. */
export const onAttention = (listener) => (redraw = listener);

/** @type {(problem: API.Problem | API.Finding) => string} */
const identity = (problem) => `${problemKey(problem)} ${problem.level}`;

const reported = () => [...view.attention, ...view.readiness].filter((p) => !p.user && p.level !== "todo");
const reportedIds = () => reported().map(identity).sort();

/** Runs the readiness check, unless it is already running. */
export async function checkReadiness() {
  if (checking) return;
  checking = true;
  redraw();
  const known = reportedIds();
  const [error, { words = "", findings = [] }] = await get("api/doctor");
  check = { at: now(), error, verdict: words.split(/[:.]/)[0], findings, known };
  checking = false;
  redraw();
}

/** Repeats the check if the workshop's problems have changed since. */
export function refreshReadiness() {
  if (check?.at < view.head.course?.ended) check = undefined; // There is no class to be ready for.
  if (check && String(check.known) !== String(reportedIds())) checkReadiness();
}

/** Returns the check's findings, updated from the feed, so that a problem that has been fixed disappears. */
function problems() {
  if (!check || check.error) return view.attention;
  const current = new Map(reported().map((p) => [identity(p), p]));
  const found = check.findings.filter((f) => f.level !== "ok" && !current.has(identity(f)) && !check.known.includes(identity(f)));
  /** @type {(p: API.Problem) => boolean} A machine can report the same problem in more detail. */
  const isCovered = (p) => found.some((f) => f.code && f.code === p.code && (!p.subject?.node || p.subject.node === f.subject?.node));
  return [...reported().filter((p) => !isCovered(p)), ...found];
}

const tones = ["call", "bad", "hold", "none"];

const entries = () =>
  [...new Map(needs(view, now(), problems()).map((n) => [n.key, n])).values()].sort(
    (a, b) => tones.indexOf(a.tone) - tones.indexOf(b.tone),
  );

/** @returns {string[]} The tone of each entry that needs action, most urgent first. */
export const attentionTones = () => entries().flatMap(({ tone }) => (tone === "none" ? [] : tone));

/** @type {(pending: string[]) => HTMLElement} The button that opens the list. It takes attentionTones. */
export function attentionButton(pending) {
  const opener = button(pending.length ? "Needs attention" : "Nothing needs attention", {
    look: "plain",
    "data-attention": true,
    press: openAttention,
  });
  if (pending.length) opener.append(pill(String(pending.length), pending[0], { loud: true }));
  return opener;
}

/** @returns {string} The state or result of the readiness check. */
function readinessVerdict() {
  if (checking) return "Checking every machine…";
  if (!check) return "Before class, check the machines, templates and backups.";
  return check.error ? `Couldn't check readiness. ${upper(check.error)}` : `${check.verdict}. Checked at ${clock(check.at)}.`;
}

export function openAttention() {
  closePanel();
  isOpen = true;
  drawAttention();
  document.getElementById("panel").focus();
}

const list = el("ul.list.problems");
const passed = el("ul.list");
const verdict = el("p.grow", { role: "status" });

const header = () =>
  el(
    "header",
    el("h2", "Needs attention"),
    more("problems", [!assistant && { words: "Download a diagnostic file", acts: false, run: downloadDiagnostics }]),
    button("", { icon: "close", label: "Close", look: "plain", press: closePanel }),
  );

/** @type {(need: ReturnType<typeof entries>[number]) => HTMLElement} */
function entry(need) {
  if (need.user) return problemRow(need, [button(`Help ${need.who}`, { press: () => openPerson(need.user) })]);
  return problemRow(need, assistant ? [] : fixButtons(need.condition));
}

/** @type {Record<string, string>} */
const checkLabels = { dashboard: "Workshop", quotas: "Limits", share: "Shared volume", tailnet: "Tailscale" };

/** @type {(finding: API.Finding) => HTMLElement} */
const passedRow = (f) => row(`${checkLabels[f.check] ?? upper(f.check)}${f.node && ` on ${f.node}`}`, summary(f));

export function drawAttention() {
  if (!isOpen) return;
  refreshReadiness();
  const good = check?.findings.filter((f) => f.level === "ok") ?? [];
  fill(list, entries(), "key", entry, "No problems.");
  fill(
    passed,
    good.map((f, key) => ({ ...f, key })),
    "key",
    passedRow,
  );
  parts(verdict, [["verdict", readinessVerdict(), (text) => el("span", text)]]);
  const pieces = [
    ["header", true, header],
    ["check", !assistant, () => el("section.line", verdict, button("Check readiness", { icon: "retry", press: checkReadiness }))],
    ["list", true, () => list],
    ["passed", good.length > 0, () => folded("Checks passed", "", passed)],
  ];
  fillPanel("Needs attention", pieces, { from: "[data-attention]", onclose: () => (isOpen = false) });
}
