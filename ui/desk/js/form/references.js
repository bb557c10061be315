// Naming a still or an upload as a reference, such as a character or a place.
import { button, dialog, el, toast } from "../parts/dom.js";
import { get, post } from "../parts/gate.js";
import { extracted, inputOf, thumbnail } from "./input-picker.js";

/** @typedef {import("./input-picker.js").Input} Input */

/**
 * Asks for a reference's name. It offers to remove one that exists.
 * @param {Input} input
 * @param {(film: any) => unknown} [saved] Gets the response of GET film.
 */
export async function editReference(input, saved = () => {}) {
  const { references = [] } = await get("film").catch(() => ({}));
  const before = references.find((/** @type {{value: string}} */ one) => one.value === input.value)?.name ?? "";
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
    try {
      saved(await post("film/references", { value: (await extracted(input)).value, name }));
      toast(name ? `Saved ${name} as a reference.` : `Removed the reference ${before}. Its image wasn't deleted.`);
      return true;
    } catch (error) {
      toast(error.message, null, "bad");
      return false;
    }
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
        el("span.quiet.small", "A character, a place or a prop. It is offered first wherever a template takes an image."),
      ),
    ),
    also: before ? [button("Remove reference", { look: "plain", press: async () => (await save("")) && box.close() })] : [],
    do: () => {
      field.value = field.value.trim();
      return field.reportValidity() && save(field.value);
    },
  });
}

/** @type {(media: any, saved?: (film: any) => unknown) => HTMLElement} */
export const referenceButton = (media, saved) =>
  button("Save as reference", { icon: "people", acts: true, press: () => editReference(inputOf(media), saved) });
