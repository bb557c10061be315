// The prompt bar's elements. prompt-bar.js decides what they show.
import { button, el, icon, parts } from "../parts/dom.js";
import { settingsGrid } from "../parts/take-form.js";
import { state } from "./state.js";

/** @typedef {import("../parts/take-form.js").TakeForm} TakeForm */
/** @typedef {import("../parts/input-picker.js").InputPicker} InputPicker */

export class BarView {
  prompt = el("textarea", { name: "prompt", rows: 2, "aria-label": "Prompt" });
  target = el("button.target", { type: "button" });
  estimate = el("p.estimate", { role: "status" });
  queue = button("Queue", { look: "main", title: "Queue (Ctrl+Enter)" });
  templates = el("div");
  references = el("div");
  more = el("div.stack");
  #folded = el("button.folded", { type: "button", onclick: () => this.focus() });
  #template = this.#opener(button("Template", { class: "button template" }), this.templates);
  #moreButton = this.#opener(button("More settings", { icon: "settings", square: true }), this.more);
  #files = el("div.files");
  #pickers = el("div");
  #quick = el("span.quick");
  #notes = el("div.bar-notes");
  #note = el("p");
  #trouble = el("div.trouble", { role: "alert", hidden: true });
  #panel = el("div.panel", { hidden: true }, this.templates, this.references, this.more, this.#pickers);
  /** @type {{opener: HTMLElement, content: HTMLElement} | undefined} */
  #open;
  /** @type {Map<InputPicker, HTMLElement>} */
  #thumbnails = new Map();
  /** Called before a panel opens. */
  onOpen = () => {};

  constructor() {
    const close = button("Close the prompt bar", {
      icon: "close",
      square: true,
      look: "plain",
      class: "button phone",
      press: () => this.fold(),
    });
    this.form = el(
      "section.prompt-bar",
      { "aria-label": "New take", onkeydown: (/** @type {KeyboardEvent} */ e) => this.#key(e) },
      this.#files,
      el("div.text", this.target, close, this.prompt),
      el(
        "div.controls",
        this.#template,
        this.#opener(button("References", { icon: "people" }), this.references),
        this.#quick,
        this.#moreButton,
      ),
      el("div.go", this.estimate, this.queue),
      this.#panel,
      this.#trouble,
      this.#notes,
    );
    this.node = el("div.composer", { "data-acts": true }, this.#folded, this.form);
    addEventListener("click", (e) => !e.composedPath().includes(this.form) && !document.querySelector("dialog[open]") && this.closePanel());
  }

  /** @type {(opener: HTMLElement, content: HTMLElement) => HTMLElement} */
  #opener(opener, content) {
    opener.setAttribute("aria-expanded", "false");
    opener.addEventListener("click", () => (this.#open?.opener === opener ? this.closePanel() : this.#openPanel(opener, content)));
    return opener;
  }

  /** @type {(opener: HTMLElement, content: HTMLElement) => void} */
  #openPanel(opener, content) {
    this.closePanel();
    this.#open = { opener, content };
    this.onOpen();
    opener.setAttribute("aria-expanded", "true");
    for (const node of [...this.#panel.children, ...this.#pickers.children]) node.hidden = !node.contains(content);
    this.#panel.hidden = false;
    for (const [picker, thumbnail] of this.#thumbnails) picker.expand(thumbnail === opener && picker.inputs.length > 0);
    /** @type {HTMLElement} */ (
      content.querySelector("[aria-pressed=true]") ??
        content.querySelector("select, input:not([type=file]), textarea, button:not([hidden])")
    )?.focus();
  }

  /** @type {(content: HTMLElement) => boolean} */
  isOpen = (content) => this.#open?.content === content;

  closePanel() {
    if (this.#panel.contains(document.activeElement)) this.#open?.opener.focus();
    this.#open?.opener.setAttribute("aria-expanded", "false");
    this.#open = undefined;
    this.#panel.hidden = true;
  }

  /** @param {HTMLElement} node Opens the panel that has it. */
  reveal(node) {
    const [, thumbnail] = [...this.#thumbnails].find(([picker]) => picker.node === node) ?? [];
    if (thumbnail) this.#openPanel(thumbnail, node);
    else if (this.more.contains(node)) this.#openPanel(this.#moreButton, this.more);
  }

  /** @param {KeyboardEvent} e */
  #key(e) {
    if (e.key === "Enter" && (e.ctrlKey || e.metaKey)) {
      if (!e.repeat) this.queue.click();
    } else if (e.key !== "Escape") return;
    else if (this.#open) this.closePanel();
    else this.fold();
    e.preventDefault();
  }

  /** On a phone, this also opens the bar as a sheet. */
  focus() {
    this.node.toggleAttribute("data-open", true);
    this.prompt.focus();
  }

  fold() {
    const hadFocus = this.form.contains(document.activeElement);
    this.closePanel();
    this.node.removeAttribute("data-open");
    if (hadFocus && this.#folded.checkVisibility()) this.#folded.focus();
  }

  /**
   * @param {string} number
   * @param {string} title
   */
  showTarget(number, title) {
    const text = this.prompt.value || "Describe your shot";
    parts(this.target, [
      ["number", number, () => el("span.number", number)],
      ["title", title, () => el("b.cut", title)],
      ["icon", true, () => el("span", icon("down"))],
    ]);
    parts(this.#folded, [
      ["number", number, () => el("span.number", number)],
      ["text", text, () => el("span.cut.grow", text)],
      ["icon", true, () => el("span", icon("up"))],
    ]);
    this.target.title = "Choose the shot that gets this take";
  }

  /** @type {(name: string, shape: string) => void} */
  showTemplate(name, shape) {
    this.#template.replaceChildren(icon(shape), el("span.cut", name), icon("down"));
    this.#template.title = `Change template: ${name}`;
  }

  /** @param {TakeForm | undefined} form */
  showForm(form) {
    if (!this.isOpen(this.references) && !this.isOpen(this.templates)) this.closePanel();
    const { format, batch, files = [], moreFiles = [], prompts = [] } = form ?? {};
    const quick = [format?.seconds ?? format?.duration?.input, form?.form.seeded && batch.counter, format?.size]
      .filter(Boolean)
      .map((input) => input.closest("label"));
    this.#thumbnails = new Map(
      files.map((picker) => [
        picker,
        this.#opener(el("button.file", { type: "button" }, picker.preview, el("span.cut", picker.field.label)), picker.node),
      ]),
    );
    this.#files.replaceChildren(...this.#thumbnails.values());
    this.#pickers.replaceChildren(...files.map((picker) => picker.node));
    this.#quick.replaceChildren(...quick);
    const others = form
      ? [...prompts.slice(1), ...format.nodes.map((node) => ({ node })), ...form.main, ...form.more].filter(
          ({ node }) => !quick.includes(node),
        )
      : [];
    this.more.replaceChildren(...[settingsGrid(others), ...moreFiles.map((picker) => picker.node)].filter(Boolean));
    this.#moreButton.hidden = !this.more.children.length;
    this.#notes.replaceChildren(
      ...[
        format?.lengthNote,
        format?.sizeNote,
        prompts[0]?.node.querySelector("[role=status]"),
        form?.startImage?.cropNote,
        this.#note,
      ].filter(Boolean),
    );
    this.prompt.readOnly = Boolean(form) && !prompts.length;
    this.prompt.placeholder = this.prompt.readOnly ? "This template takes no prompt" : "Describe what we see, what moves and what we hear";
    this.queue.hidden = !form;
  }

  /** @param {TakeForm | undefined} form */
  update(form) {
    this.estimate.replaceChildren(...(form?.estimate() ?? []));
    const { estimate, timing } = form?.form ?? {},
      { fps } = state.film;
    const fixedRate =
      timing &&
      !timing.adjustable &&
      timing.frame_step > 0 &&
      timing.fps !== fps &&
      `This template always makes ${timing.fps} fps, and your film is ${fps} fps.`;
    this.#note.textContent = [estimate?.note, fixedRate].filter(Boolean).join(" ");
    for (const [picker, thumbnail] of this.#thumbnails) thumbnail.title = picker.chosen?.label ?? `Choose ${picker.kind.noun}`;
  }

  /**
   * @param {string} message An empty one hides the last.
   * @param {HTMLElement[]} [actions]
   * @param {string} [tone]
   */
  say(message, actions = [], tone = actions.length ? "hold" : "bad") {
    this.#trouble.replaceChildren(el("span.grow", message), ...actions);
    this.#trouble.dataset.tone = tone;
    this.#trouble.hidden = !message;
  }
}
