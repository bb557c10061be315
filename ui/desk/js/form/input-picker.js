// A form's file field: chooses one of the participant's takes or uploads, or uploads a new file.
import { Crop } from "./crop.js";
import { frameOf } from "./form-model.js";
import { button, el, icon } from "../parts/dom.js";
import { get, post } from "../parts/gate.js";
import { send } from "../parts/send.js";
import { head } from "../player/head.js";
import { frameAt, still } from "../player/still.js";
import { isTitleCard, title, valueOf } from "../parts/take-names.js";

/**
 * @typedef {object} Input A file for a field.
 * @property {string} value An upload's name, or a take's path followed by " [output]".
 * @property {string} label
 * @property {string} [thumbnail] The address of its image.
 * @property {any} [media] The take or upload, from which a thumbnail is drawn.
 * @property {string} [kind] Of the field that it suits.
 * @property {number} [frame] It stands for this frame of media, which is extracted only when a job is queued.
 * @property {boolean} [reference]
 * @property {number} [position] Of its crop, if that was moved.
 * @property {boolean} [isVideoFrame]
 * @property {boolean} [frameOnly] As a start image, it leaves its video's motion and sound behind.
 */

/** @typedef {{name: string, value: string, thumbnail: string}} Reference */

export const lastFrame = -1;

/** @type {Record<string, {noun: string, convertTo: string, icon: string, accept: string}>} By the kind of field. */
export const fieldKinds = {
  image: {
    noun: "an image",
    convertTo: "PNG or JPEG",
    icon: "picture",
    accept: "image/*,.heic,.heif,.hif,.jfif,video/*,.mkv,.avi,.mxf,.mts,.m2ts,.ts",
  },
  video: { noun: "a video", convertTo: "H.264 MP4", icon: "film", accept: "video/*,.mkv,.avi,.mxf,.mts,.m2ts,.ts" },
  audio: { noun: "an audio file", convertTo: "WAV or MP3", icon: "sound", accept: "audio/*,.mp4,.mov,.webm" },
};
const pageSize = 24;
const unloadable = /\.(exr|hdr|dpx|svg|psd)$/i; // by ComfyUI's Load Image node
const loadsDirectly = /\.(png|jpe?g|webp)$/i;

/**
 * @param {any} media A take or an upload.
 * @param {number} [frame] Without one, the whole file is used, unless it is an image that needs converting.
 * @returns {Input}
 */
export function inputOf(media, frame) {
  const name = media.file.type === "input" ? valueOf(media) : title(media),
    value = valueOf(media);
  if (frame !== undefined) {
    const label = `${frame === lastFrame ? "Last frame" : `Frame ${frame + 1}`} of ${name}`;
    return { kind: "image", value, media, frame, label, isVideoFrame: media.kind === "film" };
  }
  const kind = { picture: "image", film: "video", sound: "audio" }[media.kind];
  return {
    kind,
    value,
    media,
    label: name,
    frame: kind === "image" && (media.misnamed || !loadsDirectly.test(media.file.filename)) ? 0 : undefined,
  };
}

/** @type {(reference: Reference) => Input} */
export const referenceInput = ({ name, value, thumbnail }) => ({ kind: "image", value, thumbnail, label: name, reference: true });

/** @type {(input: Input, crop?: object) => Promise<Input>} Returns an input that is a file, by extracting any frame or crop. */
export async function extracted(input, crop) {
  if (input.frame === undefined && !crop) return input;
  return { kind: "image", ...(await post("frames", { ...frameOf(input), frame: input.frame ?? 0, crop })) };
}

/**
 * Lists a participant's references, and then their other takes and uploads, newest first.
 * @param {any[]} takes
 * @param {Reference[]} [references]
 * @returns {Promise<Input[]>}
 */
export async function listInputs(takes, references = []) {
  const isInternal = (/** @type {any} */ upload) => isTitleCard(upload) || (upload.frame && upload.kind === "film"); // or a lead-in
  return inputsOf([...takes, ...(await get("uploads")).files.filter((upload) => !isInternal(upload))], references);
}

/** @type {(media: any[], references: Reference[]) => Input[]} */
function inputsOf(media, references) {
  const usable = media.filter(({ file, sequence, misnamed }) => file && !sequence && (misnamed || !unloadable.test(file.filename)));
  const others = usable
    .sort((a, b) => b.at - a.at)
    .map((one) => inputOf(one))
    .filter(({ value }) => !references.some((one) => one.value === value));
  return [...references.map((one) => ({ ...referenceInput(one), media: usable.find((file) => valueOf(file) === one.value) })), ...others];
}

/** @type {(input: Input) => HTMLElement} */
export const thumbnail = (input) => (input.thumbnail ? el("div.still", el("img", { src: input.thumbnail, alt: "" })) : still(input.media));

export class InputPicker {
  /** @type {Input | undefined} */
  #shown;
  preview = el("div.preview");
  /** The form shows this even while the picker is closed. */
  warning = el("p", { role: "status" });
  /** @type {Promise<boolean>} Resolves when no upload is pending, to whether the last one arrived. */
  ready = Promise.resolve(true);
  #crop = new Crop((position) => this.listener.move({ ...this.#shown, position }));
  #remove = button("Remove", { press: () => this.#choose(null) });
  #pending = new AbortController();
  #label = el("b");
  #name = el("p.chosen", { role: "status" });
  #list = el("div.tiles", { hidden: true });

  /**
   * @param {import("./form-model.js").FileField} field
   * @param {Input[]} inputs
   * @param {{choose: (input: Input | null) => void, move: (input: Input) => void, fail: (message: string) => void}} listener
   *   move gets the file with its crop's new position.
   */
  constructor(field, inputs, listener) {
    this.field = field;
    this.kind = fieldKinds[field.isAdded ? "video" : field.kind];
    this.inputs = inputs.filter((input) => this.#suits(input));
    this.listener = listener;
    const file = el("input", {
      type: "file",
      accept: this.kind.accept,
      hidden: true,
      onchange: () => {
        if (file.files.length) this.upload(file.files[0]);
        file.value = "";
      },
    });
    this.toggle = button("Choose", { "aria-expanded": "false", hidden: !this.inputs.length, press: () => this.expand(this.#list.hidden) });
    this.uploadButton = button("Upload", { icon: "up", press: () => file.click() });
    this.node = el(
      "div.picker",
      { role: "group" },
      this.preview,
      el("div", this.#label, this.#name, el("div.line.wrap", this.toggle, this.uploadButton, this.#remove, file)),
      this.#crop.editor,
      this.#list,
    );
    const copyImage = () => {
      const image = this.preview.querySelector("img");
      if (image) this.#crop.image.src = image.src;
    };
    new MutationObserver(copyImage).observe(this.preview, { childList: true, subtree: true });
    this.showLabel(field.label);
    this.#drawFile();
  }

  /** @param {string} label */
  showLabel(label) {
    if (this.#label.textContent === label) return;
    this.#label.textContent = label;
    this.node.setAttribute("aria-label", label);
  }

  /** @type {(input: Input) => boolean} A video can supply an image. */
  #suits = ({ kind }) => (kind === this.field.kind && !this.field.isAdded) || (kind === "video" && this.field.kind === "image");

  /**
   * Updates the takes and references to choose from.
   * @param {any[]} takes
   * @param {Reference[]} references
   */
  offer(takes, references) {
    const uploads = this.inputs.filter(({ media }) => media?.file.type === "input").map(({ media }) => media);
    this.inputs = inputsOf([...takes, ...uploads], references).filter((input) => this.#suits(input));
    this.toggle.hidden = !this.inputs.length;
  }

  /**
   * @param {Input | undefined} input
   * @param {import("./format-presets.js").Area} [crop]
   * @param {number} [ratio] The image's.
   */
  show(input, crop, ratio) {
    const isSame = input?.value === this.#shown?.value && input?.frame === this.#shown?.frame && input?.label === this.#shown?.label;
    this.#shown = input;
    this.#crop.show(crop, ratio, input?.position);
    if (!isSame) this.#drawFile();
  }

  #drawFile() {
    const input = this.#shown;
    this.preview.replaceChildren(
      input?.thumbnail || input?.media ? thumbnail(input) : el("div.still", el("span.plain", icon(this.kind.icon))),
      this.#crop.mark,
    );
    if (input?.frame !== undefined && input.media.kind === "film") {
      const placeholder = this.preview.firstChild;
      frameAt(input.media, input.frame).then(
        (src) => placeholder.replaceWith(thumbnail({ ...input, thumbnail: src })),
        () => {},
      );
    }
    this.#name.textContent = input?.label ?? `${this.inputs.length ? "Choose or upload" : "Upload"} ${this.kind.noun}.`;
    this.toggle.textContent = input ? "Change" : "Choose";
    this.#remove.hidden = !input || !this.field.optional;
    this.#warnOfHDR(input);
  }

  /** @param {Input | undefined} input ComfyUI loads a video without tone mapping. */
  async #warnOfHDR(input) {
    this.warning.textContent = "";
    if (this.field.kind !== "video" || !input?.media || !(await head(input.media)).hdr || this.#shown?.value !== input.value) return;
    this.warning.textContent = `${input.label} is HDR, so the workflow will see washed-out colours. Use an SDR (Rec. 709) copy, or a render from Cut.`;
  }

  /** @type {(input: Input | null) => Promise<boolean>} */
  #choose = (input) => this.#load(async () => input);

  /** Stops a pending upload. Choosing the same file again resumes it. */
  cancel() {
    this.#pending.abort();
  }

  /** @type {(input: Input) => boolean} */
  #needsFrame = (input) => this.field.kind === "image" && input?.kind === "video";

  /**
   * @param {boolean} open
   * @param {number} [limit]
   */
  expand(open, limit = pageSize) {
    const tile = (/** @type {Input} */ input) => {
      const image = thumbnail(input),
        onclick = () => {
          this.toggle.focus();
          this.#choose(input);
        };
      if (input.reference || this.#needsFrame(input)) image.append(el("span.sort", input.reference ? "Reference" : "Last frame"));
      return el(
        "button",
        { type: "button", title: input.label, "aria-pressed": String(input.value === this.#shown?.value), onclick },
        image,
        el("span.cut", input.label),
      );
    };
    const more =
      this.inputs.length > limit &&
      el(
        "button.more",
        {
          type: "button",
          onclick: () => {
            this.expand(true, limit + pageSize);
            this.#list.children[limit].focus();
          },
        },
        "Show more",
      );
    this.#list.hidden = !open;
    this.toggle.setAttribute("aria-expanded", String(open));
    this.#list.replaceChildren(...(open ? [...this.inputs.slice(0, limit).map(tile), more].filter(Boolean) : []));
    if (open && limit === pageSize) this.#list.scrollIntoView({ block: "nearest" });
  }

  /** @param {File} file */
  upload(file) {
    this.#name.textContent = `Uploading ${file.name}…`;
    return this.#load(async (signal) => {
      const progress = ({ have = 0, waits = false }) => {
        if (signal.aborted) return;
        this.#name.textContent = waits
          ? "Connection lost. The upload will resume automatically."
          : `Uploading ${file.name}… ${Math.floor((100 * have) / (file.size || 1))}%`;
      };
      const { name } = await send(file, undefined, progress, signal);
      const input = (await listInputs([])).find((one) => one.value === name && this.#suits(one));
      if (!input)
        throw new Error(
          `${name} was uploaded, but it can't be used as ${this.kind.noun}. Convert it to ${this.kind.convertTo} and upload it again.`,
        );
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
    const { signal } = (this.#pending = new AbortController());
    this.expand(false);
    this.ready = (async () => {
      try {
        const input = await obtain(signal);
        signal.throwIfAborted();
        this.listener.choose(this.#needsFrame(input) ? inputOf(input.media, lastFrame) : input);
        this.#drawFile(); // It replaces the progress, even if the file is the same.
        return true;
      } catch (error) {
        if (signal.aborted) return false;
        this.#drawFile();
        this.listener.fail(error.message);
        this.ready = Promise.resolve(true);
        return false;
      }
    })();
    return this.ready;
  }
}
