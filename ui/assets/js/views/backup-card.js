// The lower part of the Backups card: the recovery kit, the last backup and the last test restore.
import { el, parts } from "../dom.js";
import { get } from "../feed.js";
import { button } from "../parts/button.js";
import { more, row } from "../parts/card.js";
import { progress } from "../parts/progress.js";
import { now, view } from "../store.js";
import { backUpNow, downloadKit, testRestore } from "../verbs/backups.js";
import { changes, detailsToggle } from "../verbs/connections.js";
import { bytes, count, since, upper } from "../words.js";

/** @typedef {API.BackupsTaskState} Task */
/** @typedef {API.BackupsPageState} State */
/** @typedef {API.Backup} Target */

const list = el("ul.list");

/** @type {State | null} */
let state = null;
let timer = 0,
  latest = 0,
  loadedFor = "";

async function load() {
  const request = ++latest;
  clearTimeout(timer);
  const [why, answer] = await get("api/backups");
  if (request !== latest) return;
  if (!why) state = answer;
  if (!list.isConnected) {
    loadedFor = "";
    return;
  }
  draw();
  timer = setTimeout(load, state?.backup.running || state?.drill.running ? 500 : 3000);
}

// The form also opens from other pages, but the next step, the recovery kit, is on this card.
changes.addEventListener("change", (event) => {
  if (/** @type {CustomEvent} */ (event).detail.name !== "backups") return;
  location.hash = "connections";
  load();
});

/** @type {(time: number) => string} */
const ago = (time) => (time ? since(now() - time) : "");

/** @type {(words: string, tone?: string) => HTMLElement} */
const notice = (words, tone = "bad") => el("span.sub.tone", { "data-tone": tone, role: "status" }, upper(words));

/** @type {(words: string, next: boolean, press: () => unknown) => HTMLElement} */
const action = (words, next, press) => button(words, { acts: true, look: next ? "main" : null, press });

/** @type {(k: { first: boolean, made: string, outdated: boolean, unused: boolean, needsSecret: boolean }) => HTMLElement} */
function kitRow({ first, made, outdated, unused, needsSecret }) {
  const text = first
    ? notice("Backups will start once you've downloaded the recovery kit.", "hold")
    : [
        `Downloaded ${made || "earlier"}. If you can't find it, create a new one.`,
        outdated &&
          notice(
            !made
              ? "Your kit may not have the current access keys. Create a new one."
              : "Your kit doesn't have the current address and access keys. Create a new one.",
            "hold",
          ),
        unused && notice("No server is backing up to this location. To start again from this one, create a new kit.", "hold"),
      ];
  const words = first ? "Download recovery kit" : "Create a new kit";
  const run = () => downloadKit({ replace: !first, needsSecret }, load);
  return row("Recovery kit", text, first || outdated || unused ? action(words, true, run) : more("the recovery kit", [{ words, run }]));
}

/** @type {(b: { targets: (Target & { last: string })[], task?: Task | false }) => HTMLElement} */
function backupRow({ targets, task }) {
  const lines = targets.map((t) => [
    el(
      "span.sub",
      targets.length > 1 && `${t.place}: `,
      t.last ? `${upper(t.last)}: ${count(t.files, "file")}, ${bytes(t.bytes)}.` : "No backup has finished yet.",
    ),
    t.problem && [
      notice("These backups have a problem. Test the connection, then choose Back up now. If the problem remains, test a restore."),
      detailsToggle(upper(t.problem)),
    ],
  ]);
  const result =
    task && task.message && targets.every((t) => !t.problem && (t.last || task.failed)) && notice(task.message, task.failed ? "bad" : "go");
  return row(
    "Last backup",
    [lines.flat(2), task && task.running ? ["Backing up…", progress(-1, "Backup progress", "go")] : result],
    task && !task.running && action("Back up now", false, () => backUpNow(load)),
  );
}

/** @type {(d: { passed: string, reason?: string, task?: Task | false, next: boolean }) => HTMLElement} */
function drillRow({ passed, reason, task, next }) {
  if (task && task.running) {
    const words = task.total ? `Reading file ${task.done + 1} of ${task.total}…` : "Making a fresh backup to test…";
    return row("Restore test", [words, progress(task.total ? (100 * task.done) / task.total : -1, "Restore test progress", "go")]);
  }
  const failed = task && task.failed;
  const summary = passed
    ? `Last passed ${passed}.`
    : !failed && `${reason ?? "Not tested yet."} Check that your recovery kit works before you need it.`;
  return row(
    "Restore test",
    [
      summary,
      task &&
        (failed || passed) &&
        task.message &&
        notice(failed ? `The test failed: ${task.message}` : task.message, failed ? "bad" : "go"),
    ],
    task && action("Test a restore", next && !passed, () => testRestore(load)),
  );
}

/** @type {(risk: string) => HTMLElement} */
const riskRow = (risk) => row("Location", notice(risk, "hold"));

function draw() {
  /** @type {Target[]} */
  const targets = view.backups ?? [];
  const here = state?.active && state,
    inUse = Boolean(here) || targets.length > 0;
  const proven = targets.length ? Math.min(...targets.map((t) => t.proven)) : 0;
  parts(list, [
    ["risk", view.checklist.find((step) => step.key === "backups")?.notice, riskRow],
    [
      "kit",
      state &&
        (state.needs_kit || state.kit_made > 0 || state.kit_outdated) && {
          first: state.needs_kit,
          made: state.kit_made ? ago(state.kit_made) : "",
          outdated: state.kit_outdated,
          unused: !inUse,
          needsSecret: state.needs_secret,
        },
      kitRow,
    ],
    ["backup", inUse && { targets: targets.map((t) => ({ ...t, last: ago(t.made) })), task: here && here.backup }, backupRow],
    [
      "drill",
      inUse && {
        passed: ago(proven),
        reason: view.checklist.find((step) => step.key === "drill")?.reason?.summary,
        task: here && here.drill,
        next: !state?.kit_outdated && targets.some((t) => t.made),
      },
      drillRow,
    ],
  ]);
}

/** @returns {string} The card's status while backups aren't working, or "". */
export function backupWarning() {
  if (!view.backups?.length) return "Not backing up yet";
  return view.backups.some((/** @type {Target} */ t) => t.problem) ? "Needs attention" : "";
}

/** Updates and returns the card's list. It keeps itself up to date while it is on the page. */
export function backupCard() {
  const connections = JSON.stringify(view.connections ?? []);
  if (connections !== loadedFor) {
    loadedFor = connections;
    load();
  }
  draw();
  return list;
}
