// Needs attention: the server's one list of problems, in the side panel.
import { el, parts } from "../dom.js";
import { get } from "../feed.js";
import { button } from "../parts/button.js";
import { fill, folded, more, row } from "../parts/card.js";
import { summary } from "../parts/condition.js";
import { closePanel, fillPanel } from "../parts/panel.js";
import { pill } from "../parts/pill.js";
import { needs } from "../status.js";
import { now, view } from "../store.js";
import { assistant } from "../tab.js";
import { downloadDiagnostics } from "../verbs/diagnostics.js";
import { clock, upper } from "../words.js";
import { fixButtons, problemRow } from "./fixes.js";
import { openPerson } from "./person.js";

/** @type {{ at: number, error?: string, findings?: API.Finding[] }} This tab's last check, for its error and the checks that passed. */
let check = { at: 0 };
let checking = 0; // requests in progress
let isOpen = false;
let redraw = () => {};

/** @type {(listener: () => void) => unknown} Sets the function to call when a check starts or ends. */
export const onAttention = (listener) => (redraw = listener);

/** Has the server check the machines. Every tab gets the result through its feed. */
async function checkReadiness() {
  checking++;
  redraw();
  const [error, { findings }] = await get("api/doctor");
  check = { at: now(), error, findings };
  checking--;
  redraw();
}

/** @param {number} pause The least time since this tab's last check, in milliseconds. */
function renewCheck(pause) {
  if (!checking && !document.hidden && now() - check.at > pause) checkReadiness();
}

setInterval(() => view.verdict.outdated && renewCheck(isOpen && !check.error ? 3000 : 30_000), 1000);

const tones = ["call", "bad", "hold", "none"];

const entries = () =>
  [...new Map(needs(view, now()).map((n) => [n.key, n])).values()].sort((a, b) => tones.indexOf(a.tone) - tones.indexOf(b.tone));

/** @returns {string[]} The tone of each entry that needs action, most urgent first. */
export const attentionTones = () => entries().flatMap(({ tone }) => (tone === "none" ? [] : tone));

/** @type {(pending: string[]) => HTMLElement} The button that opens the list. It takes attentionTones. */
export function attentionButton(pending) {
  const opener = button(pending.length ? "Needs attention" : "Nothing needs attention", {
    look: "plain",
    "data-attention": true,
    press: () => (isOpen ? closePanel() : openAttention()),
  });
  if (pending.length) opener.append(pill(String(pending.length), pending.includes("bad") ? "bad" : pending[0], { loud: true }));
  return opener;
}

/** @returns {string} When the machines were checked. */
function checkState() {
  if (checking) return "Checking…";
  const { checked } = view.verdict;
  if (check.error && !(checked > check.at)) return `Couldn't check readiness. ${upper(check.error)}`;
  return checked ? `Checked at ${clock(checked)}` : "";
}

export function openAttention() {
  closePanel();
  isOpen = true;
  if (view.verdict.checked) renewCheck(10_000);
  drawAttention();
  document.getElementById("panel").focus();
}

const list = el("ul.list.problems");
const passed = el("ul.list");
const [verdict, state] = [el("p.readiness", { role: "status" }), el("p.grow.quiet", { role: "status" })];
const readiness = () =>
  el("section.stack", verdict, el("div.line", state, button("Check readiness", { icon: "retry", press: checkReadiness })));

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
  const { code } = need.condition;
  const help = code ? [el("a.small", { href: `#help?for=${code}` }, "Learn more")] : [];
  return problemRow(need, [...(assistant ? [] : fixButtons(need.condition)), ...help]);
}

/** @type {Record<string, string>} */
const checkLabels = { dashboard: "Workshop", quotas: "Limits", share: "Shared volume", tailnet: "Tailscale" };

/** @type {(finding: API.Finding) => HTMLElement} */
const passedRow = (f) => row(`${checkLabels[f.check] ?? upper(f.check)}${f.node && ` on ${f.node}`}`, summary(f));

export function drawAttention() {
  if (!isOpen) return;
  const good = check.findings?.filter((f) => f.level === "ok" && f.check !== "course") ?? [];
  const hasEnded = view.head?.course?.ended;
  const course = !hasEnded && check.findings?.find((f) => f.check === "course" && f.level === "ok"); // The list has its problems.
  fill(list, entries(), "key", entry, "No problems.");
  fill(
    passed,
    good.map((f, key) => ({ ...f, key })),
    "key",
    passedRow,
  );
  verdict.hidden = Boolean(hasEnded);
  parts(verdict, [["verdict", view.verdict.words, (text) => el("span", text)]]);
  parts(state, [["state", checkState(), (text) => el("span", text)]]);
  const pieces = [
    ["header", true, header],
    ["check", Boolean(view.verdict.words), readiness],
    ["course", course && summary(course), (/** @type {string} */ text) => el("p.pad.course-estimate", text)],
    ["list", true, () => list],
    ["passed", good.length > 0, () => folded("Checks passed", "", passed)],
  ];
  fillPanel("Needs attention", pieces, { from: "[data-attention]", onclose: () => (isOpen = false) });
}
