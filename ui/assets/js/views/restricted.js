// What an assistant sees in place of a page that is only for the instructor.
import { el } from "../dom.js";

export const title = "Instructor only";

/** @param {HTMLElement} main */
export function mount(main) {
  main.replaceChildren(
    el("div.page", el("div.card", el("p.nothing", "Assistants can't change the setup, costs or the timetable. Ask the instructor."))),
  );
}

/** The page never changes. */
export function draw() {}
