// The notice about a continued clip that no longer starts where the previous one ends.
import { act, button } from "../parts/dom.js";
import { post, unreachable } from "../parts/gate.js";

/** @typedef {import("./cut-store.js").Join} Join */
/** @typedef {import("./cut-editor.js").Editor} Editor */

/** @type {(editor: Editor, join: Join) => Promise<void>} Chooses the take that joins, on Film and in the cut. */
async function useJoiningTake(editor, join) {
  const { id, version_of: draft = id, shot_id: shot } = editor.cut.sources.get(join.swap);
  await post("takes/mark", { ids: [draft], mark: "star" });
  await post("film/shot", { id: shot, chosen: draft });
  editor.swap(id, join.clipKey);
}

/** @type {(editor: Editor, join: Join) => {text: string, actions: HTMLElement[]}} */
export function describeJoin(editor, join) {
  const { cut } = editor,
    [shot, previous] = [join.clip, join.after].map((id) => cut.shotNumber({ id, name: "" })),
    names = shot && previous ? `Shot ${shot} no longer joins shot ${previous}` : "A clip no longer joins the one before it",
    cause = { take: "another take", frame: "another frame", version: "another version" }[join.reason],
    swap = cut.sources.get(join.swap);
  const rejoin = async () => {
    editor.film.step(0);
    await cut.saved();
    await (await import("./cut-rejoin.js").catch(unreachable)).rejoin(join, () => cut.load());
  };
  const decline = () => {
    const { offered, declined = [] } = cut.version;
    editor.change({ offered: offered.filter((key) => key !== join.key), declined: [...declined, join.key] });
  };
  /** @type {(words: string, name: string, action: () => unknown, look?: string) => HTMLElement} A second click would reach the next notice. */
  const action = (words, name, press, look) => button(words, { look, "data-cut": name, press: (event) => event.detail < 2 && press() });
  const mend = (/** @type {string} */ look = undefined) =>
    action(swap ? "Swap take" : "Rejoin", "rejoin", () => act(swap ? useJoiningTake(editor, join) : rejoin()), look);
  if (join.trim) {
    const trim = () => {
      editor.trim(cut.version.clips.findIndex(({ key }) => key === join.clipKey) - 1, "out", join.trim);
      editor.change({ offered: cut.version.offered.filter((key) => key !== join.key) });
    };
    const [later, earlier] = shot && previous ? [`Shot ${shot}`, `shot ${previous}`] : ["A clip", "the one before it"];
    return {
      text: `${later} continues from an earlier frame of ${earlier}. Trim ${earlier} to end on that frame, so that they join.`,
      actions: [action("Trim", "trim-join", trim, "main"), mend(), action("Decline", "decline-join", decline)],
    };
  }
  return {
    text: `${names}, because it continues from ${cause} of that shot.${swap ? ` Take ${swap.n} starts in the right place.` : ""}`,
    actions: [mend("main"), action("Decline", "decline-join", decline)],
  };
}
