// Cards with lists in them, as the pages Machines and Plan have them.
import { el, keep } from "../dom.js";
import { icon } from "../icons.js";
import { button } from "./button.js";
import { menu } from "./menu.js";

export const section = (words, content, ...acts) =>
  el("section.card", el("div.line.head.wrap", el("h2.grow", words), acts), content);

export const folded = (words, hint, content) =>
  el("details.card", el("summary", icon("down"), el("h2", words), el("span.quiet.cut", hint)), content);

/** row is a line of a list: a name, what to know of it, and something at its end. */
export const row = (name, line, ...end) => el("li", el("div.grow", el("b", name), line && el("span.sub", line)), end);

/** @type {(figure: { name: string, value: string, note?: unknown }) => HTMLElement} An entry of a dl.figures. A currency is set in small type. */
export const figure = ({ name, value, note }) =>
  el("div", el("dt", name), el("dd", value.split(/(?= [A-Z]{3}$)/).map((part, i) => (i ? el("small", part) : part)), el("span.sub", note)));

export const more = (name, items) => items.some(Boolean)
  && button("", { icon: "more", look: "plain", label: `Actions for ${name}`, press: (e) => menu(e.currentTarget, items) });

/** fill draws a list, or says why it is empty. */
export function fill(list, items, key, draw, none) {
  if (items.length || !none) keep(list, items, key, draw);
  else keep(list, [{ none }], "none", () => el("li.quiet", none));
}
