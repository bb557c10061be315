// The workshop's panel in ComfyUI: the inbox above a row of buttons.
import { destination } from "./destination.js";
import { Inbox, element } from "./inbox.js";

const bar = element("div", { className: "bar" });
const root = element("section", { id: "workshop", ariaLabel: "Workshop" }, destination, bar);
// What is typed here is no shortcut of ComfyUI.
for (const kind of ["keydown", "keyup", "keypress", "copy", "cut", "paste"]) root.addEventListener(kind, (e) => e.stopPropagation());

/**
 * Returns a function that shows cards: the quiet ones as buttons, the others in the inbox.
 * @param {(ms: number) => string} clock
 * @param {() => void} changed Called after a button was pressed.
 * @returns {(cards: object[]) => void}
 */
export function panel(clock, changed) {
  const inbox = new Inbox(clock, changed);
  const button = ({ key, buttons: [{ words, press }] }) => {
    const onclick = () => {
      press();
      changed();
    };
    return element("button", { type: "button", name: key, onclick }, words);
  };
  return (cards) => {
    if (!root.isConnected) {
      for (const name of ["inbox.css", "class.css"]) document.head.append(element("link", { rel: "stylesheet", href: new URL(name, import.meta.url).href }));
      root.prepend(inbox.node);
      document.body.append(root);
      new ResizeObserver(() => document.body.style.setProperty("--workshop-height", `${root.offsetHeight}px`)).observe(root);
    }
    const quiet = cards.filter((card) => card.quiet);
    if (String([...bar.children].map((b) => b.name)) !== String(quiet.map((card) => card.key))) bar.replaceChildren(...quiet.map(button));
    inbox.show(cards.filter((card) => !card.quiet));
  };
}
