import { el } from "../dom.js";
import { now } from "../store.js";
import { left } from "../words.js";

const say = (at, after) => {
  const words = left(at - now());
  return after && words !== left(0) ? `${words} ${after}` : words;
};

/** until is how long something still takes: "41 s", or with after "left" "41 s left". It goes on by itself. */
export const until = (at, after = "") => el("time", { "data-until": at, "data-after": after }, say(at, after));

/** countdown lets every time go on without drawing anything else anew. */
export function countdown() {
  for (const t of document.querySelectorAll("time[data-until]")) {
    const words = say(t.dataset.until, t.dataset.after);
    if (t.textContent !== words) t.textContent = words;
  }
}
