import { el } from "../dom.js";
import { upper } from "../words.js";

/** @typedef {{ summary?: string, advice?: string, what?: string, cure?: string }} Texts An older server only sends what and cure. */

/** @type {(condition: Texts) => string} Returns what is wrong, for the instructor. */
export const summary = (condition) => condition.summary || upper(condition.what ?? "");

/** These are red, like the machine's row, even while other machines keep the class running. */
const notResponding = ["gpu-machine-offline", "rental-not-responding", "server-offline"];

/** @type {(condition: { code?: string, level?: string, next_step?: boolean, informational?: boolean }) => string} Only what needs action has a colour. */
export const conditionTone = ({ code, level, next_step, informational }) =>
  (!next_step && !informational && { fail: "bad", warn: notResponding.includes(code) ? "bad" : "hold" }[level]) || "none";

/**
 * Draws the instructor's advice, with the administrator's details under a toggle.
 * @param {Texts} condition
 * @returns {HTMLElement | null}
 */
export function guidance({ summary: shown = "", advice = "", what = "", cure = "" }) {
  const text = advice || upper(cure),
    visible = `${shown} ${text}`.toLowerCase();
  const details = [shown && what, cure].filter((detail) => detail && !visible.includes(detail.toLowerCase()));
  if (!text && !details.length) return null;
  const toggle =
    details.length > 0 &&
    el(
      "details",
      el("summary", "Technical details"),
      details.map((detail) => el("p", upper(detail))),
    );
  return el("div.sub.advice", text, toggle);
}
