// Connecting outside services. Each form is drawn from the fields that the server lists.
import { el } from "../dom.js";
import { get } from "../feed.js";
import { button } from "../parts/button.js";
import { copyable } from "../parts/dialog.js";
import { toast } from "../parts/toast.js";
import { pointerReleased } from "../pointer.js";
import { at, headers, sentence } from "../tab.js";
import { ask, operation } from "./do.js";
import { openDialog } from "./form.js";

/** @typedef {Record<string, string>} Values */
/** @typedef {API.ConnectionsField} Field */
/** @typedef {API.ConnectionsForm} Connection */
/** @typedef {{ message: string, detail?: string, command?: string, warning?: boolean, tone?: "go" | "bad" }} Outcome Without a tone, it is still running. */

/** Dispatches "change", with the connection's name and the server's reply, after a save or disconnect in this tab. */
export const changes = new EventTarget();

/** @type {(name: string, outcome?: Outcome) => boolean} */
const announce = (name, outcome) => changes.dispatchEvent(new CustomEvent("change", { detail: { name, outcome } }));

/** @type {Outcome} */
export const testing = { message: "Testing…" };

/**
 * Tests or saves a connection. Unlike post, it keeps the command that comes with a refusal.
 * @param {"test" | "save"} action
 * @param {string} name
 * @param {Values} [values] Without them, the saved values are used.
 * @param {boolean} [stopOnWarning] Saves nothing if the test ends with a warning.
 * @returns {Promise<Outcome>}
 */
export async function send(action, name, values, stopOnWarning) {
  try {
    const r = await fetch(at(`api/connections/${action}`), {
      method: "POST",
      headers: headers({ "Content-Type": "application/json" }),
      body: JSON.stringify({ name, values, stop_on_warning: stopOnWarning }),
    });
    const body = await r.json().catch(() => ({}));
    await pointerReleased();
    return { message: sentence(r, body), detail: body.detail, command: body.command, warning: body.warning, tone: r.ok ? "go" : "bad" };
  } catch {
    return { message: "The server didn't respond. Check your internet connection and try again.", tone: "bad" };
  }
}

/** @type {(detail: string) => HTMLElement} Keeps raw errors and provider IDs out of sight. */
export const detailsToggle = (detail) => el("div.advice", el("details", el("summary", "Details"), el("p", detail)));

/** @type {(outcome: Outcome) => HTMLElement} */
export const outcomeNote = ({ message, detail, command, warning, tone }) =>
  el(
    "div.trouble",
    { "data-tone": warning ? "hold" : (tone ?? "none"), "data-outcome": tone ?? "running" },
    el("p", { style: { "overflow-wrap": "anywhere" } }, message),
    detail && !message.includes(detail) && detailsToggle(detail),
    command && copyable(command, "Command to run on the server", toast),
  );

/** @type {(override: string) => HTMLElement} */
export const overrideNote = (override) =>
  el("p.trouble", { "data-tone": "none" }, `This server was started with ${override}, which takes precedence over anything saved here.`);

/** @type {(field: Field, value?: string) => HTMLInputElement} */
function control({ name, choices, secret }, value = choices?.[0].value ?? "") {
  const options = choices?.map((choice) => el("option", { value: choice.value }, choice.label));
  // Browsers ignore "off" on a password field, and would fill in the dashboard's own password.
  const text = {
    type: secret ? "password" : "text",
    autocomplete: secret ? "new-password" : "off",
    autocapitalize: "off",
    spellcheck: "false",
  };
  return Object.assign(options ? el("select", { name }, options) : el("input", { name, ...text }), { value });
}

/** @type {(connection: Connection, next?: () => unknown) => HTMLDialogElement} */
function openForm({ name, title, help, fields, values, secrets, connected, override, problem }, next) {
  const rows = fields.map((field) => {
    const input = control(field, values[field.name]);
    const label = el(
      "label",
      field.optional ? `${field.label} (optional)` : field.label,
      input,
      field.hint && el("span.quiet.small", field.hint),
    );
    return { field, input, label };
  });
  const shown = () => rows.filter((row) => !row.label.hidden);
  const entered = () => Object.fromEntries(shown().map(({ field, input }) => [field.name, input.value]));
  const yes = connected || problem ? "Save" : "Connect";
  let warnedAbout = ""; // the values whose warning has been shown
  const isWarned = () => warnedAbout === JSON.stringify(entered());
  const update = () => {
    for (const { field, label } of rows)
      label.hidden = Object.entries(field.when ?? {}).some(([other, value]) => entered()[other] !== value);
    const moved = shown().some(({ field, input }) => field.address && input.value.trim() !== (values[field.name] ?? ""));
    for (const { field, input } of rows) {
      const saved = secrets.includes(field.name);
      input.required = !field.optional && !saved;
      if (!saved) input.placeholder = field.placeholder ?? "";
      else input.placeholder = moved ? "Enter again for the new address" : "Saved. Leave blank to keep it.";
    }
    box.querySelector("[data-yes]").textContent = isWarned() ? `${yes} anyway` : yes;
  };

  const result = el("div", { role: "status", hidden: true });
  /** @param {Outcome} outcome */
  const show = (outcome) => {
    result.replaceChildren(outcomeNote(outcome));
    result.hidden = false;
    result.scrollIntoView({ block: "nearest" });
  };
  let latest = 0; // Only the newest request may show its result.
  /** @type {(action: "test" | "save") => Promise<boolean>} */
  const run = async (action) => {
    if (!shown().every(({ input }) => input.reportValidity())) return false;
    const [request, sent] = [++latest, entered()];
    show(testing);
    const outcome = await send(action, name, sent, !isWarned());
    if (request === latest) show(outcome);
    if (outcome.warning) warnedAbout = JSON.stringify(sent);
    update();
    if (action === "test") return false;
    if (outcome.tone === "go") {
      announce(name, outcome);
      if (next) box.addEventListener("close", () => next());
      toast(`${title} connection saved.`);
    } else if (!box.open) toast(`${title} connection not saved. ${outcome.message}`, { bad: true });
    return outcome.tone === "go";
  };

  const box = openDialog({
    title,
    yes,
    do: () => run("save"),
    also: button("Test", { press: () => run("test"), "data-test": true }),
    body: [help && el("p", help), override && overrideNote(override), rows.map((row) => row.label), result],
  });
  box.dataset.form = `connection-${name}`;
  for (const event of ["input", "change"]) box.addEventListener(event, update);
  update();
  shown()[0]?.input.focus();
  return box;
}

/** Opens the form of the connection with this name, from any page, and calls `next` once it has been saved. */
export const editConnection = operation("connections.save", async (/** @type {string} */ name, next = undefined) => {
  const [why, { connections }] = await get("api/connections");
  const connection = connections?.find((/** @type {Connection} */ c) => c.name === name);
  if (!connection) return toast(why || "This server doesn't offer that connection.", { bad: true });
  if (document.querySelector(`dialog[open][data-form="connection-${name}"]`)) return undefined; // a double click
  return openForm(connection, next);
});

export const disconnect = operation("connections.disconnect", (/** @type {Connection} */ { name, title }) =>
  openDialog({
    title: `Disconnect ${title}?`,
    yes: "Disconnect",
    danger: true,
    body: el("p", "The workshop will stop using these details. To connect again, you'll need to re-enter them."),
    do: async () => {
      if (!(await ask({ name }, "api/connections/disconnect"))) return false;
      announce(name);
      toast(`${title} disconnected.`);
      return true;
    },
  }),
);
