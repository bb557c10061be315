// The inbox: one line with the most important item, which expands into the whole list.
// The ComfyUI panel serves this file from its own folder, so it must not import anything.

/**
 * @typedef {object} Action
 * @property {string} words
 * @property {(typed: string) => unknown} [press] May be async. An error that it throws is shown in the item.
 * @property {string} [href] Makes the action a link.
 * @property {string} [target]
 * @property {string} [download]
 */

/**
 * @typedef {object} Item
 * @property {string} key Identifies the item across updates.
 * @property {string} text
 * @property {string} [lead] Bold words before the text, such as the sender.
 * @property {number} [at] When it was sent. Without this, it is ordered by when it first appeared.
 * @property {string} [label] A word or two that stay visible while another item has the line.
 * @property {boolean} [urgent] It needs an answer, so it comes before messages.
 * @property {boolean} [blocking] It holds up the participant's jobs.
 * @property {boolean} [status] It comes after messages, and is neither counted nor announced.
 * @property {boolean} [read] It appears only in the expanded list.
 * @property {() => unknown} [markRead]
 * @property {string} [field] The label of a text field, whose value the actions receive.
 * @property {Action[]} [buttons]
 */

/**
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Partial<HTMLElementTagNameMap[Tag]>} properties
 * @param {...(Node | string | undefined | false)} children
 * @returns {HTMLElementTagNameMap[Tag]}
 */
export function element(tag, properties, ...children) {
  const node = Object.assign(document.createElement(tag), properties);
  for (const child of children) if (child) node.append(child);
  return node;
}

/** @type {(item: Item) => boolean} */
const isUnread = (item) => !(item.read || item.status || item.blocking || item.field);

/** @type {(item: Item) => number} Lower ranks come first. Within a rank, the newest does. */
const rank = (item) =>
  [item.field, item.urgent, isUnread(item) || (item.blocking && item.at), item.blocking, !item.read, true].findIndex(Boolean);

/** @type {(item: Item) => string} */
const toneOf = (item) => (item.blocking ? "hold" : item.read || item.status ? "none" : "call");

export class Inbox {
  /** @type {Map<string, {row: HTMLElement, print: string, since: number}>} By key. */
  #rows = new Map();
  /** @type {Item[] | null} In order of importance; null until the first update. */
  #items = null;
  #open = false;
  #list = element("ul", { id: "inbox-list" });
  #labels = element("div", { className: "inbox-labels" });
  #count = element("span", { className: "inbox-count" });
  #toggle = element(
    "button",
    { type: "button", className: "inbox-toggle", onclick: () => this.#expand(!this.#open) },
    element("span", { className: "wide" }, "Inbox"),
    this.#count,
  );
  #readAll = element(
    "button",
    { type: "button", className: "inbox-read-all", onclick: (e) => e.detail > 1 || this.#markAllRead() },
    "Mark all as read",
  );
  #empty = element("p", { className: "inbox-empty" }, "No messages");
  #line = element("div", { className: "inbox-line" }, this.#toggle, this.#empty, this.#list, this.#labels, this.#readAll);
  #announcer = element("div", { className: "inbox-announcer", ariaLive: "polite" });
  #clock;
  #changed;

  node = element("section", { id: "inbox", ariaLabel: "Inbox" }, this.#line, this.#announcer);

  /**
   * @param {(ms: number) => string} clock Formats a time of day.
   * @param {() => void} changed Called after an action, so that the caller shows its items again.
   * @param {Element} [headerIcon] Makes it part of a header, where its size is fixed and the list opens over the page.
   */
  constructor(clock, changed, headerIcon) {
    this.#clock = clock;
    this.#changed = changed;
    this.#toggle.setAttribute("aria-controls", this.#list.id);
    this.node.addEventListener("keydown", (event) => {
      event.stopPropagation(); // keys pressed here aren't shortcuts of the page
      if (event.key !== "Escape" || !this.#open) return;
      event.preventDefault();
      this.#expand(false);
    });
    if (headerIcon) {
      this.node.className = "in-header";
      this.#toggle.prepend(headerIcon);
      for (const type of ["pointerdown", "focusin"])
        addEventListener(type, (event) => this.#open && !event.composedPath().includes(this.node) && this.#expand(false, false));
    }
    this.#layOut();
  }

  /**
   * Shows exactly these items. Unchanged ones keep their elements, because someone may be typing there.
   * @param {Item[]} items
   */
  show(items) {
    if (this.#items?.length && !items.length) this.#open = false;
    const hadFocus = this.node.contains(document.activeElement),
      previous = this.#rows;
    this.#rows = new Map(
      items.map((item) => {
        const print = JSON.stringify([item, item.at && this.#clock(item.at)]),
          old = previous.get(item.key);
        return [item.key, old?.print === print ? old : { row: this.#row(item), print, since: item.at ?? old?.since ?? Date.now() }];
      }),
    );
    for (const [key, { row }] of previous) if (this.#rows.get(key)?.row !== row) row.remove();
    const added = items.filter((item) => !previous.has(item.key));
    this.#announce(this.#items ? added : [], items);

    const since = (/** @type {Item} */ item) => this.#rows.get(item.key)?.since ?? 0;
    const shown = this.#open ? (this.#items ?? []).map(({ key }) => key) : [], // An open list only grows at its end.
      position = (/** @type {Item} */ { key }) => (shown.includes(key) ? shown.indexOf(key) : shown.length);
    this.#items = items.toSorted((a, b) => position(a) - position(b) || rank(a) - rank(b) || since(b) - since(a));
    this.#items.forEach((item, i) => {
      const row = this.#rows.get(item.key)?.row;
      if (row && this.#list.children[i] !== row) this.#list.insertBefore(row, this.#list.children[i] ?? null);
    });
    this.#layOut();
    if (hadFocus && !this.node.contains(document.activeElement)) this.#toggle.focus();
    for (const item of added) this.#rows.get(item.key)?.row.querySelector("input")?.focus();
  }

  /** @param {boolean} open */
  #expand(open, focus = true) {
    this.#open = open;
    if (this.#items) this.show(this.#items);
    else this.#layOut();
    if (focus) this.#toggle.focus();
  }

  #markAllRead() {
    for (const button of this.#list.querySelectorAll("button")) if (button.className === "inbox-ok") button.click();
    this.#expand(false);
  }

  #layOut() {
    const items = this.#items ?? [],
      [first, ...rest] = items,
      unread = items.filter(isUnread).length;
    const idle = !first || Boolean(first.read);
    this.#line.dataset.inboxTone = this.#open || !first ? "none" : toneOf(first);
    this.node.toggleAttribute("data-open", this.#open);
    this.node.toggleAttribute("data-idle", idle && !this.#open);
    this.#list.hidden = this.#open ? !first : idle;
    this.#list.tabIndex = this.#open ? 0 : -1; // it scrolls
    this.#empty.hidden = !this.#open || Boolean(first);
    this.#list.querySelectorAll("li").forEach((row, i) => (row.hidden = i > 0 && !this.#open));
    this.#readAll.hidden = !this.#open || !items.some((item) => item.markRead);
    this.#count.textContent = unread ? String(unread) : "";
    this.#toggle.ariaLabel = unread ? `Inbox ${unread} unread` : "Inbox";
    this.#toggle.ariaExpanded = String(this.#open);
    this.#labels.replaceChildren(
      ...(this.#open ? [] : rest)
        .filter((item) => item.label)
        .map((item) => {
          const label = element("span", { onclick: () => this.#expand(true) }, item.label);
          label.dataset.inboxTone = toneOf(item);
          return label;
        }),
    );
  }

  /**
   * Tells screen readers about new items, including those that the collapsed line doesn't show.
   * @param {Item[]} added
   * @param {Item[]} all
   */
  #announce(added, all) {
    const news = (/** @type {Item} */ item) => !item.read && !item.status && !item.field;
    for (const old of this.#announcer.querySelectorAll("p"))
      if (!all.some((item) => item.key === old.dataset.key && news(item))) old.remove();
    for (const item of added.filter(news)) {
      const message = element("p", {}, [item.lead, item.text].filter(Boolean).join(" "));
      message.dataset.key = item.key;
      this.#announcer.append(message);
    }
  }

  /** @param {Item} item */
  #row(item) {
    const field = item.field
      ? element("input", { type: "text", maxLength: 200, placeholder: item.field, ariaLabel: item.field })
      : undefined;
    const error = element("p", { className: "inbox-error", role: "alert" });
    const run = async (/** @type {Action["press"]} */ press) => {
      error.textContent = "";
      try {
        await press?.(field?.value ?? "");
        this.#changed();
      } catch (failure) {
        error.textContent = failure.message;
        this.#expand(true, false);
      }
    };
    const actions = (item.buttons ?? []).map(({ words, press, ...link }) =>
      link.href ? element("a", link, words) : element("button", { type: "button", onclick: () => run(press) }, words),
    );
    if (item.markRead)
      actions.push(
        element("button", { type: "button", className: "inbox-ok", title: "Mark as read", onclick: () => run(item.markRead) }, "OK"),
      );
    field?.addEventListener("keydown", (event) => event.key === "Enter" && event.keyCode !== 229 && actions[0].click()); // 229: composing
    const onclick = () => this.#open || !getSelection()?.isCollapsed || this.#expand(true); // the line may have cut the text short
    // A header has no room for the whole question, and nobody should agree to half of one.
    if (item.urgent && !item.blocking)
      actions.push(element("button", { type: "button", className: "inbox-review", onclick: () => this.#expand(true) }, "Review"));
    const row = element(
      "li",
      {},
      element("p", { className: "inbox-text", onclick }, item.lead && element("b", {}, item.lead, " "), item.text),
      field,
      element("div", { className: "inbox-actions" }, Boolean(item.at) && element("time", {}, this.#clock(item.at ?? 0)), ...actions),
      error,
    );
    row.dataset.inboxTone = toneOf(item);
    row.toggleAttribute("data-urgent", Boolean(item.urgent));
    return row;
  }
}
