// A shot's menu, and moving shots.
import { renderedFilm } from "../parts/take-names.js";
import { act, dialog, el, menu, shot as workflowAddress, toast } from "../parts/dom.js";
import { filmName } from "../parts/film-list.js";
import { filmID, get, newRequestID, withFilm } from "../parts/gate.js";
import { reopenIfRefused, saveEdit } from "../parts/pending-edits.js";
import { renameShot } from "../parts/shot-edits.js";
import { openInComfyUI } from "../parts/tabs.js";
import { selectAll } from "./filter.js";
import { editFilm, isUnsaved, load, state } from "./state.js";

/** @typedef {import("./state.js").Shot} Shot */

/** @type {(shots: any[], id: string) => number} The position of a shot, or else the end. */
const indexOf = (shots, id) => [...shots, { id }].findIndex((shot) => shot.id === id);

/** @type {(id: string, change: any) => Promise<any>} */
const editShot = (id, change) =>
  editFilm("film/shot", { id, ...change }, (film) => {
    const at = indexOf(film.shots, id),
      [shot] = film.shots.splice(at, 1);
    if (change.film) film.other_shots = { ...film.other_shots, [id]: change.film };
    else if (shot && !change.delete)
      film.shots.splice("before" in change ? indexOf(film.shots, change.before) : at, 0, { ...shot, ...change });
  });

/** @type {(shots: {title?: string, prompt: string}[], after?: string) => Promise<any>} */
export function insertShots(shots, after = "") {
  const known = new Set(state.film.shots.map((/** @type {Shot} */ shot) => shot.id)),
    unsaved = shots.map((shot) => ({ ...shot, id: `unsaved ${newRequestID()}`, title: shot.title || shot.prompt })),
    hasArrived = (/** @type {Shot} */ { id, prompt = "" }) => !known.has(id) && prompt === shots[0]?.prompt.trim();
  return editFilm("film/shots", { shots, after }, (film) => {
    if (!film.shots.some(hasArrived)) film.shots.splice(indexOf(film.shots, after) + 1, 0, ...unsaved);
  });
}

/** @type {(shot: Shot, by: number) => void} */
export function moveBy(shot, by) {
  const film = state.shots.filter(({ number, listed }) => number && listed),
    at = film.findIndex(({ id }) => id === shot.id);
  if (at >= 0 && film[at + by]) act(editShot(shot.id, { before: film[at + (by > 0 ? by + 1 : by)]?.id ?? "" }));
}

let dragged = "";

/** @type {(shot: Shot) => object} The attributes of an element that drags a shot. */
export const draggable = ({ id, number }) => ({
  draggable: String(Boolean(number)),
  ondragstart: (/** @type {DragEvent} */ e) => {
    dragged = id;
    e.dataTransfer.setData("application/x-shot", id);
    e.dataTransfer.effectAllowed = "move";
  },
  ondragend: () => {
    dragged = "";
  },
});

/**
 * Lets a shot be dropped on an element, where it takes the place of another.
 * @param {HTMLElement} node
 * @param {string} id
 */
export function acceptDrops(node, id) {
  const shots = () => [dragged, id].map((key) => state.shots.find((shot) => shot.id === key && shot.number && shot.listed));
  node.addEventListener("dragover", (e) => {
    const [from, to] = shots();
    if (!from || !to || from === to) return;
    e.preventDefault();
    node.dataset.drop = from.number < to.number ? "after" : "before";
  });
  node.addEventListener("dragleave", () => delete node.dataset.drop);
  node.addEventListener("drop", (e) => {
    const [from, to] = shots();
    e.preventDefault();
    delete node.dataset.drop;
    if (from && to) moveBy(from, to.number - from.number);
  });
}

/** @param {Shot} shot One without takes. */
function editPlan(shot) {
  const title = el("input", { name: "title", value: shot.title, maxlength: 100, autocomplete: "off", autofocus: true });
  const prompt = el("textarea", { name: "prompt", rows: 5 }, shot.prompt);
  dialog({
    title: "Edit shot",
    yes: "Save",
    body: el("div.stack", el("label", "Title", title), el("label", "Prompt", prompt)),
    do: (box) => reopenIfRefused(box, editShot(shot.id, { title: title.value, prompt: prompt.value })),
  });
}

/** @param {Shot} shot One without takes or jobs. */
async function deleteShot({ id, title }) {
  await editShot(id, { delete: true });
  toast(`Deleted ${title}.`, () => act(editShot(id, { undo: true })));
}

/** @type {(opener: HTMLElement, shot: Shot) => Promise<void>} */
async function moveToFilm(opener, { id, title }) {
  const { id: here, shots } = state.film,
    before = shots[shots.findIndex((/** @type {Shot} */ shot) => shot.id === id) + 1]?.id ?? "",
    others = (await get("films")).films.filter((/** @type {any} */ film) => !film.deleted && film.id !== here);
  const move = async (/** @type {any} */ film) => {
    await editShot(id, { film: film.id });
    toast(`Moved ${title} to ${filmName(film)}.`, () =>
      act(saveEdit(withFilm("film/shot", film.id), { id, film: here, before }).then(load)),
    );
  };
  menu(opener, [
    others.length ? "Move to" : "You have no other films",
    ...others.map((/** @type {any} */ film) => ({ words: filmName(film), run: () => act(move(film)) })),
  ]);
}

/** @type {(take: any) => string} Opens the workflow of a take's shot, or else the take's own. Several films can have a shot of one name. */
const addressOf = ({ id, shot, shot_id: key }) => (state.storage.shots?.[key] ? workflowAddress(shot) : `../?take=${id}`);

/**
 * @param {HTMLElement} opener
 * @param {Shot} shot
 * @param {any[]} visible Its takes that pass the filter.
 */
export function shotMenu(opener, shot, visible) {
  const { id, number, takes } = shot,
    editable = !document.body.hasAttribute("data-download-only") && !isUnsaved(id),
    listed = editable && shot.listed;
  const setAside = (/** @type {boolean} */ aside) => editShot(id, { aside });
  menu(opener, [
    editable && takes.length > 0 && id && !renderedFilm(id) && { words: "Rename…", run: () => renameShot(shot) },
    listed && !takes.length && { words: "Edit…", run: () => editPlan(shot) },
    listed && number > 1 && { words: "Move up", keys: "Alt+↑", run: () => moveBy(shot, -1) },
    listed && state.shots[number]?.number && { words: "Move down", keys: "Alt+↓", run: () => moveBy(shot, 1) },
    listed &&
      number && {
        words: "Set aside",
        hint: "Keeps its takes",
        run: () => act(setAside(true).then(() => toast(`${shot.title} was set aside.`, () => act(setAside(false))))),
      },
    listed && !number && { words: "Return to the film", run: () => act(setAside(false)) },
    listed && filmID() && { words: "Move to another film…", run: () => act(moveToFilm(opener, shot)) },
    visible.length > 0 && { words: "Select all", acts: false, run: () => selectAll(visible) },
    takes[0]?.shot && { words: "Open in ComfyUI", acts: false, run: () => openInComfyUI(addressOf(takes[0])) },
    listed && !takes.length && !shot.jobs.length && { words: "Delete shot", danger: true, run: () => act(deleteShot(shot)) },
  ]);
}
