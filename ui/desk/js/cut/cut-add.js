// The Add to cut button of the Film page and the player.
import { act, button, toast } from "../parts/dom.js";
import { connection } from "../parts/connection.js";
import { saveEdit } from "../parts/pending-edits.js";
import { count } from "../parts/words.js";

/**
 * Returns a button that appends takes to the cut, oldest first, or nothing if none is a video or an image.
 * @param {{id: string, at: number, kind: string, sequence?: object}[]} takes
 * @returns {HTMLElement[]}
 */
export function addToCutButton(takes) {
  const usable = takes.filter((take) => (take.kind === "film" || take.kind === "picture") && !take.sequence);
  if (!usable.length) return [];
  const add = async () => {
    if (connection.offline) toast("This will be added to your cut once you're back online.");
    const { added } = await saveEdit("cut/add", { ids: usable.toSorted((a, b) => a.at - b.at).map((take) => take.id) });
    toast(added ? `${count(added, "take")} added to your cut.` : "Already in your cut.");
  };
  return [
    button("Add to cut", {
      icon: "cut",
      acts: true,
      "data-cut": "add",
      press: (/** @type {MouseEvent} */ event) => event.detail < 2 && act(add()),
    }),
  ];
}
