// Offers to star the shots that an unedited cut leaves out.
import { act, button, dialog, el } from "./dom.js";
import { post } from "./gate.js";
import { count } from "./words.js";

/** @type {(cut: any) => string[]} The newest video of each shot that an unedited cut lacks, because none is starred. */
export const unstarredTakes = ({ revision, clips, sources, shot_numbers: numbers }) =>
  Object.keys(revision ? {} : (numbers ?? {}))
    .filter((shot) => !clips.some((clip) => clip.shot_id === shot))
    .map((shot) => sources.find((source) => source.shot_id === shot && source.kind === "film" && !source.rejected))
    // A take's star is on its draft, unless that was deleted.
    .flatMap((source) => (sources.find(({ id }) => id === source?.version_of) ?? source)?.id ?? []);

/** @type {(ids: string[]) => Promise<unknown>} */
export const starTakes = (ids) => post("takes/mark", { ids, mark: "star" });

/**
 * @param {any} cut
 * @param {object} next
 * @param {() => unknown} next.added Runs once the takes are starred.
 * @param {() => Promise<unknown>} next.leftOut
 */
export function askAboutShots(cut, { added, leftOut }) {
  const ids = unstarredTakes(cut);
  const box = dialog({
    title: cut.clips.length ? `Your cut leaves out ${count(ids.length, "shot")}` : "Use each shot's newest take?",
    body: el("p", "Your film is made from starred takes. You can star the newest take of each unstarred shot."),
    also: cut.clips.length > 0 && button("Leave out", { press: () => (box.close(), act(leftOut())) }),
    yes: "Star and continue",
    do: () => void act(starTakes(ids).then(added)),
  });
}
