// Uploads files one at a time, and lists their progress.
import { throughDropouts } from "./connection.js";
import { act, button, el, keep, withFilesLink } from "./dom.js";
import { post } from "./gate.js";
import { send } from "./send.js";
import { size } from "./words.js";

/** @typedef {{key?: unknown, id?: string, name: string, size: number, have: number, stop?: AbortController, waits?: boolean, error?: string}} Upload */

/** @param {(files: File[], event: Event) => void} use Gets the files that are dropped or pasted on the page. */
export function onFiles(use) {
  /** @type {(event: any) => void} */
  const receive = (event) => {
    const { files, types } = event.dataTransfer ?? event.clipboardData;
    // Word processors copy an image of the text along with it.
    if (!files.length || (event.type === "paste" && types.includes("text/plain") && event.target.matches("input, textarea"))) return;
    event.preventDefault();
    use([...files], event);
  };
  addEventListener("dragstart", (event) => event.target instanceof HTMLImageElement && event.preventDefault()); // It would drop as a file.
  addEventListener("dragover", (event) => event.dataTransfer.types.includes("Files") && event.preventDefault());
  addEventListener("drop", receive);
  addEventListener("paste", receive);
}

/** @type {(label: string, options: object, use: (files: File[]) => void, attributes: object) => HTMLElement[]} A button and its file input. */
export function fileButton(label, options, use, attributes) {
  const onchange = () => {
    use([...input.files]);
    input.value = "";
  };
  const input = el("input", { type: "file", hidden: true, onchange, ...attributes });
  return [input, button(label, { ...options, press: () => input.click() })];
}

/** @type {(upload: Upload) => string} */
function progressOf(upload) {
  const sent = `${size(upload.have)} of ${size(upload.size)}`;
  if (!upload.stop) return `Stopped at ${sent}. Choose the same file again to resume.`;
  if (upload.waits) return `Connection lost at ${sent}. The upload will resume automatically.`;
  return upload.have === upload.size ? "Upload complete. Saving…" : sent;
}

export class UploadQueue {
  node = el("ul#coming.rows", { "aria-label": "Uploads in progress" });
  /** @type {Upload[]} This page's have a stop; the others were interrupted earlier. */
  #uploads = [];
  #last = Promise.resolve();
  #keys = 0;

  constructor() {
    addEventListener("beforeunload", (event) => this.#uploads.some(({ stop, error }) => stop && !error) && event.preventDefault());
  }

  /**
   * @param {File} file
   * @param {(name: string) => unknown} use Gets the name that it was stored under. An error is shown in the file's row.
   * @param {string} [folder] For a model.
   */
  add(file, use, folder) {
    /** @type {Upload} */
    const upload = { key: ++this.#keys, name: file.name, size: file.size, have: 0, stop: new AbortController() };
    const update = (/** @type {Partial<Upload>} */ change) => {
      Object.assign(upload, change);
      this.#show(this.#uploads);
    };
    this.#show([...this.#uploads.filter(({ error, name }) => !error || name !== file.name), upload]);
    this.#last = this.#last.then(async () => {
      try {
        const { name } = await send(file, folder, update, upload.stop.signal);
        upload.id = undefined; // The server has nothing left to cancel.
        await throughDropouts(() => upload.stop.signal.aborted || use(name));
        this.#show(this.#uploads.filter((other) => other !== upload));
      } catch (error) {
        update({ error: error.message });
      }
    });
  }

  /** @param {Upload[]} unfinished As the server lists them. */
  showUnfinished(unfinished) {
    this.#show([...this.#uploads.filter(({ stop }) => stop), ...unfinished.map((upload) => ({ ...upload, key: upload.id }))]);
  }

  /** @param {Upload} upload */
  async #cancel({ key, id, stop }) {
    stop?.abort();
    this.#show(this.#uploads.filter((other) => other.key !== key));
    if (id) await post(`uploads/${id}/cancel`, {});
  }

  /** @param {Upload[]} uploads */
  #show(uploads) {
    this.#uploads = uploads.filter(({ stop, id }) => stop || !uploads.some((other) => other.stop && other.id === id));
    keep(this.node, this.#uploads, "key", (/** @type {Upload} */ upload) => {
      const { name, error } = upload,
        action = error && !upload.id ? "Dismiss" : "Cancel";
      return el(
        "li",
        el("b", name),
        button(action, { "aria-label": `${action} ${name}`, press: () => act(this.#cancel(upload)) }),
        el("span.meter", { style: { "--done": (100 * upload.have) / (upload.size || 1) } }, el("i")),
        error ? el("p.refused", { role: "alert" }, withFilesLink(error)) : el("p.quiet", progressOf(upload)),
      );
    });
  }
}
