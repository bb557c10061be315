// How elements are made and kept.
import { currentZone } from "./zone.js";

/**
 * el makes an element: el("span.cut.quiet", { title: "..." }, "text", child, [more]). The attributes may
 * be left out. "on..." are listeners, style is an object, true is an empty attribute; false, null and "" make nothing. Texts
 * are only ever set as text, so no name of a workflow can become markup.
 */
export function el(tag, ...children) {
  const [name, ...classes] = tag.split(".");
  const [kind, id] = name.split("#");
  const e = document.createElement(kind);
  if (id) e.id = id;
  if (classes.length) e.className = classes.join(" ");
  const attributes = children[0]?.constructor === Object ? children.shift() : {};
  for (const [key, value] of Object.entries(attributes)) {
    if (key.startsWith("on")) e.addEventListener(key.slice(2), (event) => value?.(event));
    else if (key === "style") for (const [name, is] of Object.entries(value)) e.style.setProperty(name, is);
    else if (![false, null, undefined].includes(value)) e.setAttribute(key, value === true ? "" : value);
  }
  e.append(...children.flat(Infinity).filter((c) => ![false, null, undefined, ""].includes(c)));
  return e;
}

/**
 * keep draws a list into parent and touches only what changed: a row that stays the same keeps its
 * element, so that focus, hover and an open menu survive four updates a second. key names the field that
 * tells one item from another.
 */
export function keep(parent, items, key, draw) {
  const old = new Map([...parent.children].map((e) => [e.dataset.key, e]));
  const active = parent.contains(document.activeElement) ? document.activeElement : null;
  let refocus = null;
  const next = items.map((item) => {
    const k = String(item[key]);
    const was = old.get(k);
    const print = JSON.stringify([item, currentZone()]); // times are drawn again when the zone changes
    if (was?.print === print) return was;
    const e = draw(item);
    e.dataset.key = k;
    e.print = print;
    if (was?.querySelector("details.row-fold[open]")) e.querySelector("details.row-fold")?.setAttribute("open", "");
    if (active && was?.contains(active)) refocus = () => twin(e, active)?.focus({ preventScroll: true });
    return e;
  });
  // First what goes, then what comes: an element that stays is never moved, for moving it takes its focus.
  const stay = new Set(next);
  for (const e of [...parent.children]) if (!stay.has(e)) e.remove();
  next.forEach((e, i) => {
    if (parent.children[i] !== e) parent.insertBefore(e, parent.children[i] ?? null);
  });
  refocus?.();
}

/** twin is what stands in the new element where the old one had the focus. */
function twin(e, active) {
  const name = (b) => b.getAttribute("aria-label") ?? b.textContent;
  const all = [e, ...e.querySelectorAll("*")].filter((b) => b.matches("button, a, input"));
  return all.find((b) => name(b) === name(active)) ?? all[0];
}

/**
 * parts draws pieces of different kinds into parent, each [name, data, draw]. Like keep it leaves alone
 * what did not change; a piece whose data is null is left out.
 */
export function parts(parent, list) {
  const there = list.filter(([, data]) => data !== null && data !== undefined && data !== false);
  keep(parent, there, 0, ([, data, draw]) => draw(data));
}
