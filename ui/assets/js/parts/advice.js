import { splitAdvice } from "../advice.js";
import { el } from "../dom.js";
import { upper } from "../words.js";

/**
 * Draws a server's advice. If part of it needs a terminal, the full text is in a fold.
 * @param {string} [text]
 * @returns {HTMLElement | null}
 */
export function advice(text) {
  if (!text) return null;
  const { plain, complete } = splitAdvice(text);
  return el("div.sub.advice", upper(plain), !complete && el("details", el("summary", "For an administrator"), el("p", upper(text))));
}
