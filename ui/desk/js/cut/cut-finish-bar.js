// The controls under the timeline: the soundtrack, the fades and adding a title card.
import { act, button, el } from "../parts/dom.js";
import { address } from "../parts/file.js";
import { get } from "../parts/gate.js";
import { isPending, proxyChanges, proxyStatus } from "../player/upload-proxy.js";
import { fileButton } from "../parts/upload-queue.js";

/** @typedef {import("./cut-finish.js").Finish} Finish */

const maxFade = 30,
  maxOffset = 3600; // seconds
const minLevel = -60; // dB

export class FinishBar {
  /** @type {Finish} */
  #finish = { soundtrack: null, fade_in: 0, fade_out: 0 };
  /** @type {import("./cut-timeline.js").Source[]} */
  #sounds = [];
  /** @type {[HTMLInputElement, () => number | undefined][]} */
  #fields = [];
  #listed = "";
  #change;
  #proxyNote = el("span.quiet.small", { role: "status" });
  #select = el("select", { "data-cut": "soundtrack", onchange: () => act(this.#choose(this.#select.value)).then(() => this.#fill(true)) });

  /**
   * @param {(change: Partial<Finish>) => void} change
   * @param {() => void} addCard
   * @param {(files: File[]) => void} upload
   */
  constructor(change, addCard, upload) {
    this.#change = change;
    proxyChanges.addEventListener("change", () => this.#drawProxy());
    /** @type {(label: string, key: string, min: number, max: number, unit?: string) => HTMLElement} */
    const sound = (label, key, min, max, unit = "s") =>
      this.#number(
        label,
        `soundtrack-${key}`,
        min,
        max,
        unit,
        () => this.#finish.soundtrack?.[key],
        (value) => change({ soundtrack: { ...this.#finish.soundtrack, [key]: value } }),
      );
    /** @type {(label: string, key: string) => HTMLElement} */
    const picture = (label, key) =>
      this.#number(
        label,
        key,
        0,
        maxFade,
        "s",
        () => this.#finish[key],
        (value) => change({ [key]: value }),
      );
    this.settings = el(
      "div.line.wrap",
      sound("Starts at", "offset", -maxOffset, maxOffset),
      sound("Level", "level", minLevel, 0, "dB"),
      sound("Fade in", "fade_in", 0, maxFade),
      sound("Fade out", "fade_out", 0, maxFade),
      this.#proxyNote,
    );
    this.node = el(
      "div.finish",
      { "data-acts": true },
      el(
        "div.line.wrap",
        { role: "group", "aria-label": "Soundtrack" },
        el("label", "Soundtrack", this.#select),
        fileButton("Upload audio", { look: "plain" }, upload, { accept: "audio/*,.mp3,.m4a,.wav,.aif,.aiff,.caf" }),
        this.settings,
      ),
      el(
        "div.line.wrap",
        { role: "group", "aria-label": "Picture" },
        picture("Fade from black", "fade_in"),
        picture("Fade to black", "fade_out"),
        button("Title card", { icon: "plus", "data-cut": "add-card", press: addCard }),
      ),
    );
  }

  /** @type {(label: string, name: string, min: number, max: number, unit: string, read: () => number | undefined, write: (value: number) => void) => HTMLElement} */
  #number(label, name, min, max, unit, read, write) {
    const input = el("input", {
      type: "number",
      min,
      max,
      step: "any",
      required: true,
      "data-cut": name,
      onchange: () => {
        if (input.reportValidity()) write(input.valueAsNumber);
      },
      onblur: () => (input.value = read() ?? 0),
    });
    this.#fields.push([input, read]);
    return el("label", label, input, unit);
  }

  /** @param {string} id Empty for none. */
  async #choose(id) {
    const source = this.#sounds.find((sound) => sound.id === id);
    if (source) await this.useSound(source);
    else if (!id) this.#change({ soundtrack: null });
  }

  /** @param {import("./cut-timeline.js").Source} source Becomes the soundtrack, with the settings of the one that it replaces. */
  async useSound(source) {
    const { kind, audio } = await get(address(source, { info: 1 }));
    if (kind !== "audio" && !audio) throw new Error(`Can't read ${source.name}. It may be corrupt. Upload it as a WAV or MP3 file.`);
    const seconds = audio?.seconds ?? 0,
      settings = this.#finish.soundtrack ?? { offset: 0, level: 0, fade_in: 0, fade_out: 0 };
    this.#change({ soundtrack: { ...settings, id: source.id, name: source.name, seconds } });
  }

  /** @type {(finish: Finish, sounds: import("./cut-timeline.js").Source[]) => void} */
  draw(finish, sounds) {
    const { soundtrack } = finish,
      options = [["", "None"], ...sounds.map(({ id, name }) => [id, name])];
    const changed = soundtrack?.id !== this.#finish.soundtrack?.id;
    [this.#finish, this.#sounds] = [finish, sounds];
    if (soundtrack && !sounds.some(({ id }) => id === soundtrack.id)) options.push([soundtrack.id, `${soundtrack.name} (deleted)`]);
    const relisted = this.#listed !== (this.#listed = JSON.stringify(options));
    if (relisted) this.#select.replaceChildren(...options.map(([value, name]) => new Option(name, value)));
    this.settings.hidden = !soundtrack;
    this.#fill(changed || relisted);
    this.#drawProxy();
  }

  #drawProxy() {
    const source = this.#sounds.find(({ id }) => id === this.#finish.soundtrack?.id),
      status = source && proxyStatus(source);
    const failure = status?.error ? `The soundtrack may not play on this page. ${status.error}` : "";
    this.#proxyNote.textContent = isPending(status) && status.state !== "checking" ? "Preparing the soundtrack for playback…" : failure;
  }

  /** @param {boolean} selection Also reset the list, which otherwise keeps a choice that is still loading. */
  #fill(selection) {
    if (selection) this.#select.value = this.#finish.soundtrack?.id ?? "";
    for (const [input, read] of this.#fields) if (input !== document.activeElement) input.value = String(read() ?? 0);
  }
}
