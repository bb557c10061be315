// Search, filters and the selection.
import { way } from "../parts/file.js";
import { changed, searchText, state } from "./state.js";

/** @typedef {import("./state.js").Shot} Shot */

/** @type {Record<string, [string, (take: any) => boolean]>} */
export const kinds = {
  all: ["All", () => true],
  star: ["Starred", (take) => take.mark === "star"],
  film: ["Videos", (take) => take.kind === "film"],
  picture: ["Stills", (take) => take.kind === "picture" && !take.sequence],
  sequence: ["Image sequences", (take) => Boolean(take.sequence)],
  sound: ["Audio", (take) => take.kind === "sound"],
  other: ["Other files", (take) => !way(take) && !take.sequence],
  reject: ["Rejected", (take) => take.mark === "reject"],
};

export const filter = {
  kind: "all",
  text: "",
  /** @type {Set<string>} Takes that were rejected on this visit. They stay in view, so that it can be undone. */
  justRejected: new Set(),
};

export const isFiltering = () => filter.kind !== "all" || filter.text.trim() !== "";

/** @param {{kind?: string, text?: string}} change */
export function setFilter(change) {
  Object.assign(filter, change);
  changed();
}

/** @returns {Shot[]} The shots to show, each with the takes to show. */
export function visibleShots() {
  const words = filter.text.toLowerCase().split(/\s+/).filter(Boolean),
    [, fits] = kinds[filter.kind];
  const matches = (/** @type {string} */ text) => words.every((word) => text.includes(word));
  // Renders come last, and oldest first, so that a new one pushes nothing.
  const renders = state.shots
    .filter((shot) => shot.isRenders)
    .map((shot) => ({ ...shot, takes: shot.takes.toReversed(), chosen: undefined }));
  const shots = [...state.shots.filter((shot) => !shot.isRenders), ...renders];
  if (!isFiltering()) {
    return shots.map((shot) => {
      const takes = shot.takes.filter((take) => take.mark !== "reject" || filter.justRejected.has(take.id));
      return { ...shot, takes, rejected: shot.takes.length - takes.length };
    });
  }
  return shots.flatMap((shot) => {
    const takes = shot.takes.filter((take) => fits(take) && matches(`${searchText(take)} ${shot.plan.toLowerCase()}`));
    const isMatch = takes.length > 0 || (filter.kind === "all" && matches(`${shot.title} ${shot.prompt}`.toLowerCase()));
    return isMatch ? [{ ...shot, takes, chosen: takes.includes(shot.chosen) ? shot.chosen : undefined }] : [];
  });
}

/** @type {(shot: Shot) => any[]} A shot's takes, with the chosen one first. */
const inPageOrder = ({ chosen, takes }) => (chosen ? [chosen, ...takes.filter((take) => take !== chosen)] : takes);

export const visibleTakes = () => visibleShots().flatMap(inPageOrder);

/** @type {Set<string>} By ID. */
export const selected = new Set();
let anchor = null; // the take that was selected last

export const selectedTakes = () => state.takes.filter((take) => selected.has(take.id));

/** @param {any[]} takes */
export function selectAll(takes) {
  for (const take of takes) selected.add(take.id);
  changed();
}

/**
 * @param {any} take
 * @param {boolean} [range] Selects every take from the last one, in the order of the page.
 */
export function toggleSelected(take, range = false) {
  const all = visibleTakes();
  const [from, to] = [all.indexOf(anchor), all.indexOf(take)].sort((a, b) => a - b);
  anchor = take;
  if (range && from >= 0) selectAll(all.slice(from, to + 1));
  else if (selected.delete(take.id)) changed();
  else selectAll([take]);
}

export function clearSelection() {
  selected.clear();
  document.body.classList.remove("picking");
  changed();
}
