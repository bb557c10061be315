// The pictures of the class: one stream for everybody. Each arrives once and is drawn wherever that person is shown.
import { el } from "./dom.js";
import { whileSeen } from "./feed.js";
import { at, headers } from "./tab.js";

const newest = new Map(); // user -> { bitmap, kind }
const withoutPoster = new Set(); // users whose last result has no image to show

/**
 * The text to show in place of a person's picture.
 * @param {string} user
 * @returns {string}
 */
export const placeholderOf = (user) => (withoutPoster.has(user) ? "No preview available" : "No results yet");

/** picture is a person's newest picture, a preview while a job of theirs runs. It goes on by itself. */
export function picture(user, { alt = "" } = {}) {
  const canvas = el("canvas", { "data-picture": user, ...(alt ? { role: "img", "aria-label": alt } : { "aria-hidden": "true" }) });
  const known = newest.get(user);
  if (known) paint(canvas, known);
  return canvas;
}

/** hasPicture reports whether there is anything to show of somebody. */
export const hasPicture = (user) => newest.has(user);

function paint(canvas, { bitmap, kind }) {
  canvas.width = bitmap.width;
  canvas.height = bitmap.height;
  canvas.getContext("2d").drawImage(bitmap, 0, 0);
  canvas.dataset.drawn = kind;
}

async function arrived(head, bytes) {
  const bitmap = bytes.length ? await createImageBitmap(new Blob([bytes])).catch(() => null) : null;
  if (!bitmap && bytes.length) return; // half a picture is none
  newest.get(head.user)?.bitmap.close();
  newest.delete(head.user);
  if (!bitmap && head.kind === "result") withoutPoster.add(head.user);
  else withoutPoster.delete(head.user);
  if (bitmap) newest.set(head.user, { bitmap, kind: head.kind });
  for (const canvas of document.querySelectorAll("canvas[data-picture]")) {
    if (canvas.dataset.picture !== head.user) continue;
    if (bitmap) paint(canvas, newest.get(head.user));
    else clear(canvas); // whose it was has removed it
  }
}

function clear(canvas) {
  canvas.width = canvas.height = 0;
  delete canvas.dataset.drawn;
}

/** followPictures reads the stream for ever. */
export const followPictures = () =>
  whileSeen(async (signal) => {
    const r = await fetch(at("api/pictures"), { headers: headers(), signal, cache: "no-store" });
    if (r.ok) await read(r.body.getReader());
    return r.ok;
  });

/** read takes the stream apart: a length and a head in JSON, a length and a picture. */
async function read(reader) {
  let have = new Uint8Array();
  const take = async (n) => {
    const parts = [have];
    let length = have.length;
    while (length < n) {
      const { done, value } = await reader.read();
      if (done) throw new Error("the preview stream ended");
      parts.push(value);
      length += value.length;
    }
    const all = parts.length === 1 ? have : new Uint8Array(await new Blob(parts).arrayBuffer());
    have = all.subarray(n);
    return all.subarray(0, n);
  };
  const length = async () => new DataView((await take(4)).slice().buffer).getUint32(0);
  for (;;) {
    const head = JSON.parse(new TextDecoder().decode(await take(await length())));
    await arrived(head, await take(await length()));
  }
}
