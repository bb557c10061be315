// The player's buttons that start a new take from what it shows.
import { button, toast } from "../parts/dom.js";
import { get } from "../parts/gate.js";
import { inputOf, lastFrame } from "../form/input-picker.js";

/** @typedef {import("../form/input-picker.js").Input} Input */

/** @type {WeakSet<object>} Each player asks once, because the instructor may have added a template. */
const asked = new WeakSet();
/** @type {string[]} The kinds of file that templates take. */
let templateInputs = [];

/** @type {(film: object, changed: () => void) => Promise<void>} */
async function readTemplates(film, changed) {
  if (asked.has(film)) return;
  asked.add(film);
  const before = templateInputs,
    { templates } = await get("new/templates?tests=0");
  templateInputs = templates.flatMap((/** @type {{inputs?: string[], declined?: string}} */ t) => (!t.declined && t.inputs) || []);
  if (String(templateInputs) !== String(before)) changed();
}

/**
 * @param {any} medium The Medium on the stage.
 * @param {import("./film.js").Film} film
 * @param {{use: (input: Input) => unknown, takesImage?: () => unknown}} how The player's options.
 * @param {() => void} changed Called when there are other buttons to show.
 * @returns {(HTMLElement | false)[]} The most useful comes first.
 */
export function useButtons(medium, film, { use, takesImage = () => true }, changed) {
  const { take, video, seen } = medium;
  /** @type {(words: string, icon: string, frame?: number) => HTMLElement} */
  const action = (words, icon, frame) => button(words, { icon, acts: true, press: () => use(inputOf(take, frame)) });
  const useShown = async () => {
    film.step(0); // pauses, and shows the frame that the counter names
    await medium.head;
    if (!medium.node.isConnected) return;
    if (!medium.video) toast("You can only choose a frame of a video that plays here.", null, "bad");
    else if (film.exact) use(inputOf(take, film.frame));
    else toast("Couldn't read this video's frame rate. Reload the page and try again.", null, "bad");
  };
  const last = action("Continue from last frame", "next", lastFrame);
  if (take.kind === "sound") return [action("Use this audio", "sound")];
  if (take.sequence) return [last, action("Continue from this frame", "picture", 0)];
  if (take.kind === "film" || video || !takesImage()) readTemplates(film, changed).catch(() => asked.delete(film));
  if (take.kind === "film" || video) {
    const whole = take.kind === "film" && templateInputs.includes("video") && action("Use whole video", "film");
    return [last, button("Continue from this frame", { icon: "picture", acts: true, press: useShown }), whole];
  }
  if (seen.frames > 1) return [last]; // there is no frame to pause on
  return take.kind === "picture" && (takesImage() || templateInputs.includes("image")) ? [action("Use this image", "picture")] : [];
}
