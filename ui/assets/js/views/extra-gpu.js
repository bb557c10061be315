// The button that offers the instructor another GPU while waits are long.
import { showHourly } from "../costs.js";
import { el, parts } from "../dom.js";
import { button } from "../parts/button.js";
import { plan } from "../plan.js";
import { addGPU } from "../verbs/renting.js";

/** @type {() => { element: HTMLElement, draw: () => void }} */
export function extraGPU() {
  const element = el("div.extra-gpu.tools", { hidden: true });
  const draw = () => {
    const extra = plan?.renting?.extra;
    const words =
      extra &&
      `Add a GPU: waits fall from ${extra.wait_without_minutes} to ${extra.wait_with_minutes} min, ${showHourly(extra.price, plan.costs.display)}`;
    element.hidden = !extra;
    parts(element, [["add", words ?? null, () => button(words, { icon: "plus", acts: true, press: addGPU })]]);
  };
  return { element, draw };
}
