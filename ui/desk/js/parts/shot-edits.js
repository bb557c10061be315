// The dialogs that rename a shot and move takes to another one.
import { act, dialog, el, toast } from "./dom.js";
import { reopenIfRefused, saveEdit } from "./pending-edits.js";
import { renderedFilm } from "./take-names.js";
import { count } from "./words.js";

/** @typedef {{id: string, shot_id?: string, shot_title?: string}} Take */
/** @typedef {{id: string, title: string}} Shot */

/** @type {(attributes: object) => HTMLInputElement} */
const titleField = (attributes) => el("input", { name: "title", maxlength: 100, autocomplete: "off", ...attributes });

/** @type {(changeOf: (take: Take, reply: any) => object | false) => (view: {takes: Take[]}, reply: any) => void} */
const changeTakes = (changeOf) => (view, reply) => view.takes.forEach((take) => Object.assign(take, changeOf(take, reply)));

/** @param {Shot} shot One that has takes. */
export function renameShot({ id, title: before }) {
  const field = titleField({ value: before, autofocus: true });
  /** @type {(body: object, title: string) => Promise<any>} */
  const save = (body, title) =>
    saveEdit(
      "shots/rename",
      body,
      changeTakes((take) => take.shot_id === id && { shot_title: title }),
    );
  const rename = async () => {
    const { undo } = await save({ shot_id: id, title: field.value }, field.value.trim());
    toast("Shot renamed.", () => act(save(undo, before)));
  };
  dialog({
    title: "Rename shot",
    yes: "Rename",
    do: (box) => field.value.trim() === before || reopenIfRefused(box, rename()),
    body: el("div.stack", el("label", "Title", field), el("p.quiet.small", "Takes that you've already shared keep their titles.")),
  });
  field.select();
}

/**
 * @param {Take[]} moving
 * @param {Shot[]} shots
 * @param {() => void} moved
 */
export function moveTakes(moving, shots, moved) {
  const others = shots.filter(({ id }) => id && !renderedFilm(id) && moving.some((take) => take.shot_id !== id));
  const field = titleField({ autofocus: true }),
    named = el("label", "Title", field);
  const shot = el(
    "select",
    { name: "shot", onchange: () => (named.hidden = Boolean(shot.value)) },
    el("option", { value: "" }, "New shot"),
    others.map(({ id, title }) => el("option", { value: id }, title)),
  );
  const before = new Map(moving.map(({ id, shot_id, shot_title }) => [id, { shot_id, shot_title }])),
    moveBack = changeTakes((take) => before.get(take.id));
  const move = async () => {
    const to = others.find(({ id }) => id === shot.value) ?? { id: `unsaved ${field.value}`, title: field.value },
      apply = changeTakes((take, reply) => before.has(take.id) && { shot_id: reply?.shot_id ?? to.id, shot_title: to.title });
    moved();
    const { shot_title: title, undo } = await saveEdit(
      "takes/move",
      { ids: [...before.keys()], shot_id: shot.value, title: field.value },
      apply,
    );
    toast(`${count(undo.length, "take")} moved${title ? ` to ${title}` : ""}.`, () => act(saveEdit("takes/move", { undo }, moveBack)));
  };
  dialog({
    title: `Move ${count(moving.length, "take")}`,
    yes: "Move",
    do: (box) => reopenIfRefused(box, move()),
    body: el("div.stack", el("label", "Move to", shot), named),
  });
}
