// The Connections page: backups, Verda, model sites and notifications.
import { el, keep } from "../dom.js";
import { get } from "../feed.js";
import { button } from "../parts/button.js";
import { more, section } from "../parts/card.js";
import { pill } from "../parts/pill.js";
import { now, view } from "../store.js";
import { changes, disconnect, editConnection, outcomeNote, overrideNote, send, testing } from "../verbs/connections.js";
import { joined, since } from "../words.js";
import { backupCard, backupWarning } from "./backup-card.js";

/** @typedef {import("../verbs/connections.js").Connection} Connection */
/** @typedef {import("../verbs/connections.js").Outcome} Outcome */

export const title = "Connections";

const failure = el("p.note", { role: "alert", "data-tone": "bad", hidden: true });
const cards = el("div.stack");
const page = el(
  "div.page",
  failure,
  cards,
  el(
    "p.quiet.small",
    "Keys and tokens are stored encrypted and are never shown again. Assistants and GPU machines can't read them, but anyone with administrator access to a server can.",
  ),
);

/** @type {Connection[]} */
let connections = [];
/** @type {Map<string, Outcome | undefined>} The reply to each connection's last test in this tab. */
const outcomes = new Map();
let loadedFor = "",
  latest = 0;

/** @param {Connection} c A reply is dropped once the server has a newer result that contradicts it. */
function dropOutdatedReply({ name, tested, failure: failed }) {
  const retested = tested !== connections.find((c) => c.name === name)?.tested;
  if (retested && outcomes.get(name)?.tone === (failed ? "go" : "bad")) outcomes.delete(name);
}

/** @type {(c: Connection) => Outcome | undefined} */
const lastOutcome = ({ name, failure: message, detail, command }) =>
  outcomes.get(name) ?? (message ? { message, detail, command, tone: "bad" } : undefined);

async function load() {
  const request = ++latest;
  const [why, answer] = await get("api/connections");
  if (request !== latest) return;
  failure.textContent = why;
  failure.hidden = !why;
  if (!why) {
    answer.connections.forEach(dropOutdatedReply);
    connections = answer.connections;
  }
  if (page.isConnected) draw();
}

changes.addEventListener("change", (event) => {
  const { name, outcome } = /** @type {CustomEvent} */ (event).detail;
  outcomes.set(name, outcome);
  load();
});

/** @param {HTMLElement} main */
export function mount(main) {
  main.replaceChildren(page);
  loadedFor = "";
  outcomes.clear();
  draw();
}

export function draw() {
  const state = JSON.stringify(view.connections ?? []);
  if (state !== loadedFor) {
    loadedFor = state;
    load();
  }
  keep(
    cards,
    connections.map((c) => ({
      ...c,
      outcome: lastOutcome(c),
      age: c.tested && since(now() - c.tested),
      warning: c.name === "backups" && backupWarning(),
      refused: view.attention.some((p) => p.code === "verda-rejected" && p.subject?.name === c.name),
    })),
    "name",
    card,
  );
  const backups = cards.querySelector("[data-connection=backups]"),
    tasks = backups && backupCard();
  if (tasks && tasks.parentElement !== backups) backups.append(tasks);
}

/** @param {string} name */
async function test(name) {
  if (outcomes.get(name) === testing) return;
  outcomes.set(name, testing);
  draw();
  outcomes.set(name, await send("test", name));
  draw();
}

/** @type {(c: Connection & { outcome?: Outcome, warning?: string | false, refused?: boolean }) => HTMLElement} */
function statusPill({ override, problem, connected, failure: failed, outcome, warning, refused }) {
  if (refused) return pill("Rejected", "bad", { icon: "alert" });
  if (!override && (outcome === testing ? failed : outcome?.tone === "bad")) return pill("Test failed", "bad", { icon: "alert" });
  if (warning && (connected || override)) return pill(warning, "hold");
  if (override) return pill("Set on the server", "go");
  if (problem) return pill("Needs attention", "bad", { icon: "alert" });
  return connected ? pill("Connected", "go") : pill("Not connected");
}

/** @type {(c: Connection) => string[]} Web addresses are long, and the other values imply the type, so only the form shows those. */
const savedValues = ({ fields, values }) =>
  fields
    .filter(({ name }) => name !== "type" && values[name] && !/^https?:/.test(values[name]))
    .map(({ name, label, choices }) => `${label}: ${choices?.find((c) => c.value === values[name])?.label ?? values[name]}`);

/** @type {(c: Connection & { outcome?: Outcome, age?: string }) => HTMLElement} */
function card(c) {
  const stored = c.connected || Boolean(c.problem);
  const edit = () => editConnection(c.name);
  const actions = [
    { words: "Edit", run: edit },
    c.connected && { words: "Test", run: () => test(c.name) },
    { words: "Disconnect", danger: true, run: () => disconnect(c) },
  ];
  const body = el(
    "div.verdict.stack",
    el("p.quiet", c.connected ? joined([...savedValues(c), c.age && `Last tested ${c.age}`]) : c.problem || c.help),
    c.override && overrideNote(c.override),
    c.outcome && el("div", { role: "status" }, outcomeNote(c.outcome)),
  );
  const shown = section(c.title, body, statusPill(c), stored ? more(c.title, actions) : button("Connect", { acts: true, press: edit }));
  shown.dataset.connection = c.name;
  return shown;
}
