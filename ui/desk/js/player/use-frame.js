// The player's buttons that start a new take from what it shows.
import { button, toast } from "../parts/dom.js";
import { get } from "../parts/gate.js";
import { inputOf, lastFrame } from "../form/input-picker.js";

/** @typedef {import("../form/input-picker.js").Input} Input */

/** @type {Promise<unknown> | undefined} */
let templatesRead;
let templatesTakeFootage = false;

function readTemplates() {
  templatesRead ??= get("new/templates").then(
    ({ templates }) => (templatesTakeFootage = templates.some((/** @type {{inputs?: string[]}} */ t) => t.inputs?.includes("video"))),
    () => (templatesRead = undefined),
  );
}

/**
 * @param {any} medium The Medium on the stage.
 * @param {import("./film.js").Film} film
 * @param {(input: Input) => unknown} use
 * @returns {(HTMLElement | false)[]} The most useful comes first.
 */
export function useButtons(medium, film, use) {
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
  if (take.kind === "film" || video) {
    readTemplates();
    const whole = take.kind === "film" && templatesTakeFootage && action("Use whole video", "film");
    return [last, button("Continue from this frame", { icon: "picture", acts: true, press: useShown }), whole];
  }
  if (seen.frames > 1) return [last]; // there is no frame to pause on
  return take.kind === "picture" ? [action("Use this image", "picture")] : [];
}
