// Shows a new video's poster on its node while the video loads. The stock frontend shows nothing,
// or the previous take, until it has decoded the first frames, which takes seconds on a slow link.
// @ts-expect-error ComfyUI's frontend serves this module.
import { api } from "../../scripts/api.js";
// @ts-expect-error ComfyUI's frontend serves this module.
import { app } from "../../scripts/app.js";

/** @typedef {{filename: string, subfolder: string, type: string}} ResultFile */

const widgetName = "workshop-poster";

/** A GPU machine without ffmpeg makes no posters, so the page gives up after this many requests. */
const maxRequests = 10;

/** The gateway holds each request for up to three seconds, so only one is sent at a time. */
let queue = Promise.resolve();

/** @type {(a: Partial<ResultFile> | undefined, b: ResultFile) => boolean} */
const sameFile = (a, b) => a?.filename === b.filename && (a.subfolder ?? "") === (b.subfolder ?? "") && a.type === b.type;

/** @type {(node: any) => HTMLVideoElement | undefined} The frontend's player, or its error message. */
const playerOf = (node) => node.videoContainer?.querySelector(`:scope > :not(.${widgetName})`) ?? undefined;

/** @type {(id: string) => any} */
const findNode = (id) => (app.rootGraph ?? app.graph).getNodeById(id);

/**
 * @param {ResultFile} file
 * @returns {Promise<HTMLImageElement | null>} null if the file has no poster yet.
 */
async function loadPoster({ filename, subfolder = "", type }) {
  const response = await api.fetchApi(`/view?${new URLSearchParams({ filename, subfolder, type, poster: "1", wait: "1" })}`);
  if (response.status === 204) return null;
  if (!response.ok) throw new Error(`The poster request failed (HTTP ${response.status}).`);
  const image = new Image();
  image.className = widgetName;
  image.alt = `Poster of ${filename}`;
  image.style.cssText = "width: 100%; height: 100%; object-fit: contain; pointer-events: none";
  image.src = URL.createObjectURL(await response.blob());
  await image.decode().finally(() => URL.revokeObjectURL(image.src));
  return image;
}

/** @param {any} node */
function removePosterWidget(node) {
  const widget = node.widgets?.find((/** @type {{name: string}} */ w) => w.name === widgetName);
  if (widget) node.removeWidget(widget);
}

/**
 * Shows a poster on a node that has no player yet.
 * @param {any} node
 * @param {HTMLImageElement} image
 */
function addPosterWidget(node, image) {
  removePosterWidget(node);
  const widget = node.addDOMWidget(widgetName, "img", image, {
    serialize: false,
    hideOnZoom: false,
    canvasOnly: true,
    surfaces: { canvas: "shown", vueNode: "never", panel: "never" },
  });
  widget.serialize = false; // The option keeps it out of jobs, and this keeps it out of workflows.
  const minHeight = (node.size[0] * image.naturalHeight) / image.naturalWidth;
  widget.computeLayoutSize = () => ({ minHeight, minWidth: 0 });
  // The frontend sets videoContainer just before it adds its player. Removing the poster any later
  // would leave the node tall enough for both.
  Object.defineProperty(node, "videoContainer", {
    configurable: true,
    set(container) {
      delete node.videoContainer;
      node.videoContainer = container;
      removePosterWidget(node);
    },
  });
  node.setDirtyCanvas(true, true);
}

/**
 * @param {string} id The node's ID.
 * @param {ResultFile} file
 */
function showPoster(id, file) {
  const node = findNode(id);
  if (!node) return;
  const previous = playerOf(node);
  if (previous?.src && sameFile(Object.fromEntries(new URL(previous.src).searchParams), file)) return; // a cached result
  const stillLoading = () => findNode(id) === node && playerOf(node) === previous && sameFile(app.nodeOutputs[id]?.images?.[0], file);
  queue = queue
    .then(async () => {
      let image = null;
      for (let i = 0; i < maxRequests && !image && stillLoading(); i++) image = await loadPoster(file);
      if (!image || !stillLoading()) return;
      if (node.videoContainer) node.videoContainer.replaceChildren(image);
      else addPosterWidget(node, image);
    })
    .catch(() => {
      // The video still loads without a poster.
    });
}

/**
 * The frontend abandons a node's image or video after eight seconds, downloads it a second time, and then shows
 * nothing. Its deadline has no setting, and can only be recognised by its length.
 */
export function waitForSlowPreviews() {
  const stockDeadline = 8192,
    deadline = 120_000; // milliseconds
  const schedule = window.setTimeout.bind(window);
  window.setTimeout = (run, delay, ...rest) => schedule(run, delay === stockDeadline ? deadline : delay, ...rest);
}

/** @type {(file?: string) => string | undefined} Removes the folder, and a suffix such as [input]. */
const baseName = (file) => file?.replace(/^.*\/| \[\w+\]$/g, "");

/** The frontend shows whichever of a node's images loads last, even if another was chosen or rendered since. */
export function keepNewestPreview() {
  const nodeCreated = (/** @type {any} */ node) => {
    const draw = node.onDrawBackground;
    /** @type {Set<string>} Files that the node has asked for and not shown in time. */
    const late = new Set();
    /** @type {{name?: string, imgs?: HTMLImageElement[]}} */
    let newest = {};
    node.onDrawBackground = (/** @type {any[]} */ ...args) => {
      const result = draw?.apply(node, args),
        name = baseName(node.images?.[0]?.filename);
      if (name !== newest.name) {
        if (!newest.imgs) late.add(newest.name);
        newest = { name };
      }
      if (!node.imgs?.[0]?.src?.includes("/view?") || node.imgs === newest.imgs) return result;
      const shown = baseName(new URL(node.imgs[0].src).searchParams.get("filename"));
      if (shown === name) newest.imgs = node.imgs;
      else if (late.has(shown) && newest.imgs) node.imgs = newest.imgs;
      return result;
    };
  };
  app.registerExtension({ name: "workshop.previews", nodeCreated });
}

/** Shows a poster for each video that a node on the canvas saves. */
export function followPosters() {
  api.addEventListener("executed", (/** @type {CustomEvent} */ { detail }) => {
    const file = detail.output?.images?.[0];
    if (/** @type {any} */ (window).LiteGraph?.vueNodesMode || !/\.(mp4|mov|webm|mkv)$/i.test(file?.filename)) return;
    // The frontend's own listener, which may run after this one, records the result.
    setTimeout(showPoster, 0, String(detail.display_node ?? detail.node), file);
  });
}
