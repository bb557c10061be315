// The row above the timeline while the soundtrack or a fade is selected.
import { act, button, el, icon, menu } from "../parts/dom.js";

const maxFade = 30,
  maxOffset = 3600; // seconds
const minLevel = -60; // dB

/** @type {(shape: string, title: string, subtitle: HTMLElement) => HTMLElement} */
const header = (shape, title, subtitle) => el("header", el("span.badge", icon(shape)), el("h2", title), subtitle);

export class FinishBar {
  #editor;
  #upload;
  /** @type {[HTMLInputElement, () => number][]} */
  #fields = [];
  #name = el("p.cut");

  /**
   * @param {import("./cut-editor.js").Editor} editor
   * @param {() => void} upload Asks for an audio file.
   */
  constructor(editor, upload) {
    this.#editor = editor;
    this.#upload = upload;
    this.choose = button(el("span"), { after: "down", "data-cut": "soundtrack", press: () => this.#listSounds() });
    this.remove = button("Remove soundtrack", { square: true, look: "plain", icon: "bin", press: () => editor.remove() });
    this.settings = el(
      "div.fields.numbers",
      { "data-acts": true },
      this.#number("Starts at", "offset", { min: -maxOffset, max: maxOffset }),
      this.#number("Level", "level", { min: minLevel, max: 0, unit: "dB" }),
      this.#number("Fade in", "fade_in"),
      this.#number("Fade out", "fade_out"),
    );
    this.sound = el(
      "section.inspector",
      { "aria-label": "Soundtrack" },
      header("sound", "Soundtrack", this.#name),
      this.settings,
      el("footer", { "data-acts": true }, this.choose, this.remove),
    );
    this.fades = el(
      "section.inspector",
      { "aria-label": "Fades" },
      header("film", "Fades", el("p", "Start and end of the picture")),
      el(
        "div.fields.numbers",
        { "data-acts": true },
        this.#number("Fade from black", "fade_in", { picture: true }),
        this.#number("Fade to black", "fade_out", { picture: true }),
      ),
    );
  }

  /** @type {(label: string, key: string, options?: {min?: number, max?: number, unit?: string, picture?: boolean}) => HTMLElement} */
  #number(label, key, { min = 0, max = maxFade, unit = "s", picture = false } = {}) {
    const { cut } = this.#editor,
      read = () => (picture ? cut.version : cut.version.soundtrack)?.[key] ?? 0;
    const input = el("input", {
      type: "number",
      min,
      max,
      step: "any",
      required: true,
      "data-cut": picture ? key : `soundtrack-${key}`,
      onchange: () => {
        const change = { [key]: input.valueAsNumber };
        if (input.reportValidity()) this.#editor.change(picture ? change : { soundtrack: { ...cut.version.soundtrack, ...change } });
      },
      onblur: () => (input.value = read()),
    });
    this.#fields.push([input, read]);
    return el("label", label, el("span", input, el("i", unit)));
  }

  #listSounds() {
    const { sounds, version } = this.#editor.cut;
    menu(this.choose, [
      ...sounds.map((sound) => ({
        words: sound.name,
        checked: sound.id === version.soundtrack?.id,
        run: () => act(this.#editor.useSound(sound)),
      })),
      "-",
      { icon: "up", words: "Upload audio…", run: this.#upload },
    ]);
  }

  draw() {
    const { soundtrack } = this.#editor.cut.version;
    this.#name.textContent = this.#name.title = soundtrack?.name ?? "None";
    this.choose.firstChild.textContent = soundtrack ? "Change audio" : "Choose audio";
    for (const control of [this.remove, ...this.settings.querySelectorAll("input")]) control.disabled = !soundtrack;
    for (const [input, read] of this.#fields) if (input !== document.activeElement) input.value = String(read());
  }
}
