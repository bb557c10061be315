// A form's file field: chooses one of the participant's takes or uploads, or uploads a new file.
import { button, el, icon } from "./dom.js";
import { get, post } from "./gate.js";
import { title } from "./player.js";
import { send } from "./send.js";
import { still } from "./still.js";

/**
 * @typedef {object} Input A file for a field.
 * @property {string} value An upload's name, or a take's path followed by " [output]".
 * @property {string} label
 * @property {string} [thumbnail] The address of its image.
 * @property {any} [media] The take or upload, from which a thumbnail is drawn.
 * @property {{take: string} | {upload: string}} [source] Identifies it to POST frames.
 */

/** @type {Record<string, {noun: string, icon: string, kinds: string[], accept: string}>} By the kind of field. */
const fieldKinds = {
  image: { noun: "an image", icon: "picture", kinds: ["picture", "film"], accept: "image/*,video/*" },
  video: { noun: "a video", icon: "film", kinds: ["film"], accept: "video/*" },
  audio: { noun: "an audio file", icon: "sound", kinds: ["sound"], accept: "audio/*" },
};
const pageSize = 24;
const unloadable = /\.(exr|hdr|dpx|svg|psd)$/i; // by ComfyUI's Load Image node

/** @type {(kind: string) => boolean} */
export const isFileKind = (kind) => Object.hasOwn(fieldKinds, kind);

/**
 * Lists a participant's takes and uploads, newest first.
 * @param {any[]} takes
 * @returns {Promise<Input[]>}
 */
export async function listInputs(takes) {
  const { files } = await get("uploads");
  const made = takes.filter((take) => !take.sequence).map((take) => ({
    value: `${[take.file.subfolder, take.file.filename].filter(Boolean).join("/")} [output]`, label: title(take), media: take, source: { take: take.id },
  }));
  const uploaded = files.map((/** @type {any} */ file) => ({ value: file.name, label: file.name, media: file, source: { upload: file.name } }));
  return [...made, ...uploaded].filter(({ media }) => media.file && !unloadable.test(media.file.filename)).sort((a, b) => b.media.at - a.media.at);
}

export class InputPicker {
  /** @type {Input | undefined} */
  chosen;
  /** @type {Promise<boolean>} Resolves when no upload or frame is pending, to whether the last one arrived. */
  ready = Promise.resolve(true);
  /** @type {(ratio: number) => void} Called with the aspect ratio of each image that is chosen. */
  onShape = () => {};
  #ratio = NaN;
  #crop = el("div.crop", { hidden: true });
  #cropNote = el("p.chosen-crop", { role: "status", hidden: true }, "This image's shape differs from the take's. Most templates keep only the marked area.");
  #pending = new AbortController();
  #preview = el("div.preview");
  #name = el("p.chosen", { role: "status" });
  #list = el("div.tiles", { hidden: true });

  /**
   * @param {import("./new-take-fields.js").Field} field
   * @param {Input[]} inputs
   * @param {(message: string) => void} fail Shows an error.
   */
  constructor(field, inputs, fail) {
    this.field = field;
    this.kind = fieldKinds[field.kind];
    this.inputs = inputs.filter(({ media }) => this.kind.kinds.includes(media.kind));
    this.fail = fail;
    const file = el("input", { type: "file", accept: this.kind.accept, hidden: true, onchange: () => {
      if (file.files.length) this.#upload(file.files[0]);
      file.value = "";
    } });
    this.toggle = button("Choose", { "aria-expanded": "false", hidden: !this.inputs.length, press: () => this.#expand(this.#list.hidden) });
    this.uploadButton = button("Upload", { icon: "up", press: () => file.click() });
    this.node = el("div.picker", { role: "group", "aria-label": field.label },
      this.#preview, el("div", el("b", field.label), this.#name, this.#cropNote, el("div.line.wrap", this.toggle, this.uploadButton, file)), this.#list);
    new MutationObserver(() => this.#measure()).observe(this.#preview, { childList: true, subtree: true });
    this.#preview.addEventListener("load", () => this.#measure(), true);
    this.show(undefined);
  }

  /** @param {Input | undefined} input */
  show(input) {
    this.chosen = input;
    this.#ratio = NaN;
    this.showCrop(NaN);
    const image = input?.thumbnail ? el("img", { src: input.thumbnail, alt: "" }) : el("span.plain", icon(this.kind.icon));
    this.#preview.replaceChildren(input?.media && !input.thumbnail ? still(input.media) : el("div.still", image), this.#crop);
    this.#name.textContent = input?.label ?? `${this.inputs.length ? "Choose or upload" : "Upload"} ${this.kind.noun}.`;
    this.toggle.textContent = input ? "Change" : "Choose";
  }

  /** A thumbnail has its image's shape. */
  #measure() {
    const image = this.#preview.querySelector("img"), ratio = image ? image.naturalWidth / image.naturalHeight : NaN;
    if (!(ratio > 0) || ratio === this.#ratio) return;
    this.#ratio = ratio;
    this.onShape(ratio);
  }

  /** @param {number} ratio Marks the centre of the image that has this aspect ratio, unless little would be lost. */
  showCrop(ratio) {
    const own = this.#ratio, frame = 16 / 9;
    this.#crop.hidden = this.#cropNote.hidden = !(Math.abs(Math.log(own / ratio)) > 0.05);
    this.#crop.style.setProperty("width", `${100 * Math.min(1, own / frame) * Math.min(1, ratio / own)}%`);
    this.#crop.style.setProperty("height", `${100 * Math.min(1, frame / own) * Math.min(1, own / ratio)}%`);
  }

  /** @returns {string} The chosen file. It throws if there is none. */
  value() {
    if (this.chosen) return this.chosen.value;
    (this.inputs.length ? this.toggle : this.uploadButton).focus();
    throw new Error(`${this.field.label}: choose or upload ${this.kind.noun}.`);
  }

  /** Stops a pending upload. Choosing the same file again resumes it. */
  cancel() {
    this.#pending.abort();
  }

  /** @type {(input: Input) => boolean} */
  #needsFrame = (input) => this.field.kind === "image" && input.media?.kind === "film";

  /**
   * @param {boolean} open
   * @param {number} [limit]
   */
  #expand(open, limit = pageSize) {
    const tile = (/** @type {Input} */ input) => {
      const image = still(input.media), onclick = () => {
        this.#load(async () => input);
        this.toggle.focus();
      };
      if (this.#needsFrame(input)) image.append(el("span.sort", "Last frame"));
      return el("button", { type: "button", title: input.label, "aria-pressed": String(input.value === this.chosen?.value), onclick }, image, el("span.cut", input.label));
    };
    const more = this.inputs.length > limit && el("button.more", { type: "button", onclick: () => {
      this.#expand(true, limit + pageSize);
      this.#list.children[limit].focus();
    } }, "Show more");
    this.#list.hidden = !open;
    this.toggle.setAttribute("aria-expanded", String(open));
    this.#list.replaceChildren(...(open ? [...this.inputs.slice(0, limit).map(tile), more].filter(Boolean) : []));
    if (open && limit === pageSize) this.#list.scrollIntoView({ block: "nearest" });
  }

  /** @param {File} file */
  #upload(file) {
    this.#name.textContent = `Uploading ${file.name}…`;
    this.#load(async (signal) => {
      const progress = ({ have = 0, waits = false }) => {
        if (signal.aborted) return;
        this.#name.textContent = waits ? "Connection lost. The upload will resume automatically." : `Uploading ${file.name}… ${Math.floor(100 * have / (file.size || 1))}%`;
      };
      const { name } = await send(file, undefined, progress, signal);
      const input = (await listInputs([])).find(({ value, media }) => value === name && this.kind.kinds.includes(media.kind));
      if (!input) throw new Error(`${name} was uploaded, but it can't be used as ${this.kind.noun}.`);
      this.inputs = [input, ...this.inputs.filter(({ value }) => value !== name)];
      this.toggle.hidden = false;
      return input;
    });
  }

  /**
   * Replaces the choice. If that fails, the previous one stays.
   * @param {(signal: AbortSignal) => Promise<Input>} obtain
   */
  #load(obtain) {
    this.cancel();
    const { signal } = this.#pending = new AbortController();
    this.#expand(false);
    this.ready = (async () => {
      try {
        let input = await obtain(signal);
        if (this.#needsFrame(input)) {
          this.#name.textContent = "Extracting the last frame…";
          input = await post("frames", { ...input.source, frame: -1 });
        }
        signal.throwIfAborted();
        this.show(input);
        return true;
      } catch (error) {
        if (signal.aborted) return false;
        this.show(this.chosen);
        this.fail(error.message);
        this.ready = Promise.resolve(true);
        return false;
      }
    })();
  }
}
