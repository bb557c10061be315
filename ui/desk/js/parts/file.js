// What the page knows of a take by its file's name.

/** address is where the take's bytes are; more goes into the query. On the dashboard, a take has its own route. */
export const address = (take, more = {}) => `${take.route ?? "../view"}?${new URLSearchParams({ ...take.file, ...more })}`;

/**
 * Returns the link that downloads a take: its file, or a ZIP with all frames of an image sequence.
 * @param {{id: string, file: {filename: string}, sequence?: object}} take
 * @returns {{href: string, download: string | true}}
 */
export const downloadLink = (take) => (take.sequence
  ? { href: `takes/home.zip?only=${take.id}`, download: true }
  : { href: address(take), download: take.file.filename });

/**
 * Returns the address of a take's poster. With the take's version in it, the browser can cache it.
 * @param {{file: object, v?: string}} take
 * @returns {string}
 */
export const posterOf = (take) => address(take, { poster: 1, v: take.v ?? "" });

/**
 * Returns the address of a scaled-down copy of an image, cached like a poster.
 * @param {{file: object, v?: string}} take
 * @param {number} side The largest width and height, in pixels.
 * @returns {string}
 */
export const thumbnailOf = (take, side) => address(take, { small: side, v: take.v ?? "" });

/**
 * A page reuses video data by its address without asking the server, so an overwritten file needs a new address.
 * @param {{route?: string, v?: string}} take
 * @returns {{v?: string}}
 */
const version = (take) => (take.v && !take.route ? { v: take.v } : {});

const convertedSide = 1920; // pixels

/**
 * Reports whether the gateway converts an image for the page. Only Safari can show HEIC, and an image
 * with a video's name would be served as a video.
 * @param {{file: {filename?: string}, kind?: string, misnamed?: boolean, route?: string}} take
 * @returns {boolean}
 */
export const isConverted = (take) => !take.route && (take.misnamed ? take.kind === "picture" : /\.hei[cf]$/i.test(take.file.filename));

/** @type {(take: {file: object, v?: string}) => string} Returns the address of a copy of an image that every browser shows. */
export const convertedOf = (take) => thumbnailOf(take, convertedSide);

/**
 * Returns the address of a take's playback copy: the original, except that a video's index comes first and HEIC becomes JPEG.
 * @param {{file: object, kind: string, v?: string}} take
 * @returns {string}
 */
export const playbackOf = (take) => (isConverted(take)
  ? convertedOf(take)
  : address(take, take.kind === "film" ? { play: 1, ...version(take) } : {}));

/** shown is where a page gets it from: its proxy, if it has one. The projector has loaded it ahead. Only forLink sets light. */
export function shown(take) {
  const variant = take.light ? { light: take.light } : take.proxy && { proxy: 1 };
  return take.blobURL ?? (variant ? address(take, { ...variant, ...version(take) }) : playbackOf(take));
}

const ending = (take) => take.file.filename.toLowerCase().match(/\.([^.]+)$/)?.[1] ?? "";

const shows = /^(png|jpe?g|webp|gif|avif)$/, plays = /^(mp4|m4v|mov|webm|mkv|wav|mp3|flac|ogg|opus|m4a)$/;

/** way is how a browser shows it: "img", "video" (a sound too), or "" if it does not. */
export function way(take) {
  if (take.proxy) return take.length_ms ? "video" : "img";
  if (take.misnamed) return take.kind === "picture" ? "img" : "video";
  if (shows.test(ending(take)) || isConverted(take)) return "img";
  return plays.test(ending(take)) ? "video" : "";
}

const formats = {
  exr: "OpenEXR", hdr: "Radiance HDR", tif: "TIFF", tiff: "TIFF", dpx: "DPX", psd: "Photoshop", glb: "3D, GLB", gltf: "3D, glTF", obj: "3D, OBJ",
  ply: "3D, PLY", stl: "3D, STL", fbx: "3D, FBX", usdz: "3D, USDZ", splat: "Gaussian splats", latent: "ComfyUI latent", txt: "Text",
};

/** format is what people call such a file. */
export const format = (take) => formats[ending(take)] ?? (ending(take).toUpperCase() || "File");

const codecs = [
  [/^ap(4[hx]|c[hnso])$/, "ProRes"], [/^AVd/, "DNxHR"], [/^(hvc1|hev1|V_MPEGH)/, "H.265"], [/^(avc1|V_MPEG4)/, "H.264"],
  [/^(av01|V_AV1)/, "AV1"], [/^(vp09|V_VP9)/, "VP9"], [/FFV1/, "FFV1"],
];

/** codecOf is how people call a film's codec. */
export const codecOf = (code = "") => codecs.find(([is]) => is.test(code))?.[1] ?? code.replace(/^V_/, "").trim();
