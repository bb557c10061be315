// The cards in the lower left corner of the canvas: one short scrolling list above a row of buttons.

const el = (tag, set = {}, ...inside) => {
  const e = Object.assign(document.createElement(tag), set);
  e.append(...inside);
  return e;
};

const list = el("div", { className: "cards" });
list.setAttribute("aria-live", "polite"); // a screen reader says what is new
const bar = el("div", { className: "bar" });
const toggle = el("button", { type: "button", className: "toggle", onclick: () => expand(list.hidden) });
const root = el("section", { id: "workshop" }, toggle, list, bar);
root.setAttribute("aria-label", "Workshop");
// What is typed here is no shortcut of ComfyUI.
for (const kind of ["keydown", "keyup", "keypress", "copy", "cut", "paste"]) root.addEventListener(kind, (e) => e.stopPropagation());

const shown = new Map(); // by key: the element, and what it was made of

/** draw shows these cards and no others. Those that did not change are left alone: somebody may be typing there. */
export function draw(cards, close, again) {
  if (!root.isConnected) {
    document.head.append(el("link", { rel: "stylesheet", href: new URL("class.css", import.meta.url).href }));
    document.body.append(root);
  }
  for (const key of shown.keys()) if (!cards.some((c) => c.key === key)) remove(key);
  const news = [];
  for (const card of cards) {
    const made = JSON.stringify(card), before = shown.get(card.key);
    if (before?.made === made) continue;
    const e = make(card, close, again);
    shown.set(card.key, { e, made });
    if (before) before.e.replaceWith(e);
    else if (card.quiet) bar.append(e);
    else if (card.status) list.append(e);
    else news.push(e);
  }
  list.prepend(...news);
  expand(news.length > 0 || !list.hidden);
  if (news.length) list.scrollTop = 0;
  for (const e of news) e.querySelector("input")?.focus();
}

/**
 * Shows the list, or collapses it to a button with the number of notices.
 * @param {boolean} open
 */
function expand(open) {
  const n = list.childElementCount, notices = `${n} ${n === 1 ? "notice" : "notices"}`;
  list.hidden = !open && n > 0;
  toggle.hidden = n === 0;
  toggle.textContent = `${open ? "Hide" : "Show"} ${notices}`;
  toggle.setAttribute("aria-expanded", String(open));
}

function remove(key) {
  shown.get(key)?.e.remove();
  shown.delete(key);
}

function make(card, close, again) {
  const field = card.field && el("input", { type: "text", maxLength: 200, placeholder: card.field, ariaLabel: card.field });
  const wrong = el("p", { className: "wrong" });
  const act = async (press) => {
    wrong.textContent = "";
    try {
      await press(field?.value ?? "");
      again();
    } catch (e) {
      wrong.textContent = e.message;
    }
  };
  const buttons = (card.buttons ?? []).map((b) => el("button", { type: "button", textContent: b.words, onclick: () => act(b.press) }));
  if (card.at) buttons.push(el("button", { type: "button", textContent: "OK", onclick: () => act(() => close(card)) }));
  if (card.quiet) return buttons[0];
  field?.addEventListener("keydown", (e) => e.key === "Enter" && buttons[0].click());
  return el("div", { className: "card" },
    el("p", {}, ...(card.from ? [el("b", { textContent: `${card.from[0].toUpperCase()}${card.from.slice(1)}: ` })] : []), card.text),
    ...(field ? [field] : []), el("div", { className: "buttons" }, ...buttons), wrong);
}
