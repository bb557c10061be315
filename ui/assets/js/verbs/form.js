// Dialogs whose values come from the server and go back to it as typed text. Only edited fields are sent.
import { el } from "../dom.js";
import { get } from "../feed.js";
import { dialog } from "../parts/dialog.js";
import { toast } from "../parts/toast.js";
import { refreshPlan } from "../plan.js";
import { browserZone } from "../zone.js";
import { ask } from "./do.js";

/** @typedef {Record<string, string>} Fields */
/** @typedef {API.FormsValues} Values */
/** @typedef {API.Post["api/form"]["request"]["form"]} Form */

/** The dialog helper has no types, and most of its options may be left out. */
export const openDialog = /** @type {(options: object) => HTMLDialogElement} */ (dialog);

/** @type {(label: string, name: string, attributes?: object) => HTMLElement} A labelled text field, unless the attributes give another type. */
export const field = (label, name, attributes) =>
  el("label", label, el("input", { name, type: "text", autocomplete: "off", ...attributes }));

/** @type {(parent: HTMLElement) => HTMLInputElement[]} */
const controls = (parent) => /** @type {HTMLInputElement[]} */ ([...parent.querySelectorAll("[name]")]);

/** @type {(parent: HTMLElement) => Fields} */
export const readFields = (parent) =>
  Object.fromEntries(controls(parent).map((c) => [c.name, c.type === "checkbox" ? String(c.checked) : c.value]));

/** @type {(parent: HTMLElement) => boolean} Points out the first field that is missing or incomplete. */
const complete = (parent) => controls(parent).every((control) => control.reportValidity());

/** @type {(form: Form, target: string, fields: Fields) => Promise<{ words: string } | null>} Null after showing why it was refused. */
const send = (form, target, fields) => ask({ form, target, zone: browserZone, fields }, "api/form");

/**
 * Sends all fields of a dialog that has no current values.
 * @param {HTMLElement} box
 * @param {{ form: Form, target?: string, more?: Fields }} options
 * @returns {Promise<{ words: string } | null>}
 */
export const submit = async (box, { form, target = "", more }) =>
  complete(box) ? send(form, target, { ...readFields(box), ...more }) : null;

/** @type {(answer: { words: string } | null, announce?: (words: string) => void) => boolean} Reports a save, and returns whether there was one. */
export function reportSaved(answer, announce = toast) {
  if (!answer) return false;
  announce(answer.words);
  refreshPlan();
  return true;
}

/**
 * Opens a dialog with the current values of a form on the server.
 * @param {object} options
 * @param {Form} options.form
 * @param {string} [options.target] The user, machine or step that the form is about.
 * @param {string} options.title
 * @param {string} [options.create] The main button's text while nothing is stored.
 * @param {string} [options.yes] The main button's text otherwise.
 * @param {() => unknown} [options.settled] Saving waits for this, while fields are being updated.
 * @param {boolean} [options.saveUnchanged] Saves even if nothing was edited.
 * @param {string[]} [options.units] The fields that decide what an amount means. If they change on the server, saving is refused.
 * @param {(values: Values) => unknown} options.body Controls are filled in by their names.
 * @param {(words: string, values: Values, isEdited: boolean) => void} [options.saved] Replaces the usual confirmation.
 */
export async function formDialog({ form, target = "", title, create, yes = "Save", settled, saveUnchanged, units, body, saved }) {
  const read = () => get(`api/form?${new URLSearchParams({ form, target, zone: browserZone })}`);
  const [why, values] = await read();
  if (why) return toast(why, { bad: true });
  if (document.querySelector(`dialog[open][data-form="${form}"]`)) return undefined; // a double click
  const box = openDialog({
    title,
    yes: (!values.stored && create) || yes,
    body: body(values),
    do: async () => {
      const seen = JSON.stringify(readFields(box));
      await settled?.();
      const [failure, current] = units ? await read() : ["", values];
      if (!box.open) return true;
      if (failure || units?.some((name) => ![values.fields[name], readFields(box)[name]].includes(current.fields[name]))) {
        toast(failure || "The currency or exchange rate was changed elsewhere. Close this dialog, then open it again.", { bad: true });
        return false;
      }
      if (JSON.stringify(readFields(box)) !== seen) {
        toast("Other values changed with your last edit. Check them, then save again.", { bad: true });
        return false;
      }
      const edited = Object.entries(readFields(box)).filter(([name, text]) => !values.stored || text !== shown[name]);
      if (!edited.length && !saveUnchanged) return true;
      const confirm = saved && ((/** @type {string} */ words) => saved(words, values, edited.length > 0));
      return complete(box) && reportSaved(await send(form, target, Object.fromEntries(edited)), confirm);
    },
  });
  box.dataset.form = form;
  for (const control of controls(box)) {
    if (control.type === "checkbox") control.checked = values.fields[control.name] === "true";
    else control.value = values.fields[control.name];
    control.dispatchEvent(new Event("change"));
  }
  const shown = readFields(box);
  return box;
}
