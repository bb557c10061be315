// Naming a still or an upload as a reference, such as a character or a place.
import { act, button, dialog, el, toast } from "../parts/dom.js";
import { thumbnailOf } from "../parts/file.js";
import { get } from "../parts/gate.js";
import { reopenIfRefused, saveEdit } from "../parts/pending-edits.js";
import { extracted, inputOf, thumbnail } from "./input-picker.js";

/** @typedef {import("./input-picker.js").Input} Input */

/**
 * Asks for a reference's name. It offers to remove one that exists.
 * @param {Input} input
 */
export async function editReference(input) {
  const { references = [] } = await get("film").catch(() => ({}));
  const before =
    references.find((/** @type {{value: string}} */ one) => one.value === input.value)?.name ?? (input.reference ? input.label : "");
  const field = el("input", {
    name: "reference",
    value: before,
    maxlength: 40,
    required: true,
    autofocus: true,
    autocomplete: "off",
    placeholder: "The keeper",
  });
  const save = async (/** @type {string} */ name) => {
    const file = await extracted(input),
      { value } = file;
    const apply = (/** @type {any} */ { film }, /** @type {any} */ reply) => {
      const all = new Map(film.references.map((/** @type {Input} */ one) => [one.value, one]));
      all.set(value, { name, value, thumbnail: file.thumbnail ?? thumbnailOf(input.media, 400) });
      film.references = reply?.references ?? [...all.values()].filter((one) => one.name);
    };
    await saveEdit("film/references", { value, name }, apply);
    if (name) return toast(`Saved ${name} as a reference.`);
    const undo = () => act(saveEdit("film/references", { value, undo: true }));
    toast(`Removed the reference ${before}. Its image wasn't deleted.`, undo);
  };
  if (document.querySelector("dialog.dialog[open]")) return; // a double click
  const box = dialog({
    title: before ? "Edit reference" : "Save as reference",
    yes: "Save",
    body: el(
      "div.picker",
      el("div.preview", thumbnail(input)),
      el(
        "label",
        "Name",
        field,
        el("span.quiet.small", "A character, a place or a prop. It is offered first wherever a workflow takes an image."),
      ),
    ),
    also: before
      ? [button("Remove reference", { look: "plain", press: () => reopenIfRefused(box, save("")).then(() => box.close()) })]
      : [],
    do: () => {
      field.value = field.value.trim();
      return field.reportValidity() && reopenIfRefused(box, save(field.value));
    },
  });
}

/** @type {(media: any) => HTMLElement} */
export const referenceButton = (media) =>
  button("Save as reference", { icon: "people", acts: true, press: () => editReference(inputOf(media)) });
