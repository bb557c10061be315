// The dialogs that rename a shot and move takes to another one.
import { act, dialog, el, toast } from "./dom.js";
import { post } from "./gate.js";
import { renderedFilm } from "./take-names.js";
import { count } from "./words.js";

/** @typedef {{id: string, shot_id?: string}} Take */
/** @typedef {{id: string, title: string}} Shot */

/** @type {(attributes: object) => HTMLInputElement} */
const titleField = (attributes) => el("input", { name: "title", maxlength: 100, autocomplete: "off", ...attributes });

/**
 * Sends a change and offers to undo it.
 * @param {string} route
 * @param {object} request
 * @param {(response: any) => [string, object]} outcome The message to show, and the request that undoes the change.
 * @param {() => Promise<unknown>} reload
 * @returns {Promise<boolean>} False if it failed, which keeps the dialog open.
 */
async function change(route, request, outcome, reload) {
  try {
    const [message, undo] = outcome(await post(route, request));
    await reload().catch(() => {}); // the change was saved regardless
    toast(message, () => act(post(route, undo).then(reload)));
    return true;
  } catch (e) {
    toast(/** @type {Error} */ (e).message, null, "bad");
    return false;
  }
}

/**
 * @param {Shot} shot One that has takes.
 * @param {() => Promise<unknown>} reload
 */
export function renameShot({ id, title: before }, reload) {
  const field = titleField({ value: before, autofocus: true });
  const rename = () =>
    field.value.trim() === before ||
    change("shots/rename", { shot_id: id, title: field.value }, ({ undo }) => ["Shot renamed.", undo], reload);
  dialog({
    title: "Rename shot",
    yes: "Rename",
    do: rename,
    body: el("div.stack", el("label", "Title", field), el("p.quiet.small", "Takes that you've already shared keep their titles.")),
  });
  field.select();
}

/**
 * @param {Take[]} moving
 * @param {Shot[]} shots
 * @param {() => Promise<unknown>} reload
 */
export function moveTakes(moving, shots, reload) {
  const others = shots.filter(({ id }) => id && !renderedFilm(id) && moving.some((take) => take.shot_id !== id));
  const field = titleField({ autofocus: true }),
    named = el("label", "Title", field);
  const shot = el(
    "select",
    { name: "shot", onchange: () => (named.hidden = Boolean(shot.value)) },
    el("option", { value: "" }, "New shot"),
    others.map(({ id, title }) => el("option", { value: id }, title)),
  );
  const move = () =>
    change(
      "takes/move",
      { ids: moving.map((take) => take.id), shot_id: shot.value, title: field.value },
      ({ shot_title: title, undo }) => [`${count(undo.length, "take")} moved${title ? ` to ${title}` : ""}.`, { undo }],
      reload,
    );
  dialog({
    title: `Move ${count(moving.length, "take")}`,
    yes: "Move",
    do: move,
    body: el("div.stack", el("label", "Move to", shot), named),
  });
}
