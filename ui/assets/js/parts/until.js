import { el } from "../dom.js";
import { now } from "../store.js";
import { left } from "../words.js";

const say = (at, after, before) => {
  const words = left(at - now());
  return words === left(0) ? words : `${before} ${words} ${after}`.trim();
};

/** until is how long something still takes: "41 s", or with after "left" "41 s left". It goes on by itself. */
export const until = (at, after = "", before = "") =>
  el("time", { "data-until": at, "data-after": after, "data-before": before }, say(at, after, before));

/** @type {(reason: string, start?: number) => (string | Node)[]} Fills in the countdown in a waiting job's reason. */
export const withCountdown = (reason, start) =>
  start ? reason.split("{countdown}").flatMap((text, i) => (i ? ["Starts ", until(start, "", "in about"), ".", text] : [text])) : [reason];

/** countdown lets every time go on without drawing anything else anew. */
export function countdown() {
  for (const t of document.querySelectorAll("time[data-until]")) {
    const words = say(t.dataset.until, t.dataset.after ?? "", t.dataset.before ?? "");
    if (t.textContent !== words) t.textContent = words;
  }
}
