// What the course is expected to cost, in its dialogs and on the Plan page.
import { el } from "../dom.js";
import { button } from "../parts/button.js";
import { addPaidMachine } from "./machines.js";

/** @type {(course: API.CourseEstimate) => HTMLElement} The expected cost and wait, and what to pay Verda. */
export const courseEstimate = ({ summary, detail, short, payment, balance_low, paid_jobs }) =>
  el(
    "div.stack.course-estimate",
    el("p", el(short ? "b.tone" : "b", { "data-tone": short && "hold" }, summary), " ", detail),
    payment && el("p", balance_low ? el("b.tone", { "data-tone": "hold" }, payment) : payment),
    paid_jobs && el("p", paid_jobs, " ", button("Add a machine for paid services", { acts: true, press: () => addPaidMachine() })),
  );
