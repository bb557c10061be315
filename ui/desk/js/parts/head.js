// What a file says about itself in its first bytes: how many frames a film has and how many a second, its codec, how
// many bits a picture has. Browsers do not tell. Only these bytes are fetched; what is not understood is left out.
import { playbackOf } from "./file.js";

const FIRST = 64 << 10, MOST = 4 << 20; // bytes
const known = new Map();

/** head is { fps, frames, codec, bits, pixels: [width, height] } of a take, as far as it says. */
export function head(take) {
  if (!known.has(take.id)) known.set(take.id, read(take).catch(() => ({})));
  return known.get(take.id);
}

async function read(take) {
  const url = take.blob ?? playbackOf(take), first = await part(url, 0, FIRST);
  if (first.byteLength < 32) return {};
  const magic = first.getUint32(0);
  if (magic === 0x89504e47) return { bits: first.getUint8(24), pixels: [first.getUint32(16), first.getUint32(20)] };
  if (magic === 0x1a45dfa3) return matroska(first);
  return word(first, 4) === "ftyp" ? movie(await index(url, first)) : {};
}

async function part(url, from, size) {
  if (url instanceof Blob) return new DataView(await url.slice(from, from + size).arrayBuffer());
  // Bypasses the cache, whose entry for this address is in use by the <video> element.
  const answer = await fetch(url, { cache: "no-store", headers: { Range: `bytes=${from}-${from + size - 1}` } });
  if (answer.status !== 206) throw new Error("no ranges"); // never all of a film
  return new DataView(await answer.arrayBuffer());
}

const word = (view, at) => String.fromCharCode(...new Uint8Array(view.buffer, view.byteOffset + at, 4));

/** index is the box "moov" of an MP4 or MOV, which programs write at the front or behind everything else. */
async function index(url, first) {
  let at = 0, view = first, base = 0;
  for (let boxes = 0; boxes < 20; boxes++) {
    if (at - base + 16 > view.byteLength) [view, base] = [await part(url, at, 16), at];
    let size = view.getUint32(at - base);
    if (size === 1) size = Number(view.getBigUint64(at - base + 8));
    if (size < 8) break;
    if (word(view, at - base + 4) === "moov") {
      return at - base + size <= view.byteLength ? new DataView(view.buffer, at - base, size) : part(url, at, Math.min(size, MOST));
    }
    at += size;
  }
  throw new Error("no index");
}

/** inside are the boxes of a name in a box. */
function inside(box, name) {
  const found = [];
  for (let at = 8; at + 8 <= box.byteLength;) {
    const size = box.getUint32(at);
    if (size < 8 || at + size > box.byteLength) break;
    if (word(box, at + 4) === name) found.push(new DataView(box.buffer, box.byteOffset + at, size));
    at += size;
  }
  return found;
}

const into = (box, ...names) => names.reduce((b, name) => b && inside(b, name)[0], box);

function movie(moov) {
  const track = inside(moov, "trak").find((t) => into(t, "mdia", "minf", "vmhd"));
  const times = into(track, "mdia", "mdhd"), table = into(track, "mdia", "minf", "stbl");
  const scale = times.getUint32(times.getUint8(8) === 1 ? 28 : 20), runs = into(table, "stts"), kind = into(table, "stsd");
  let frames = 0, spans = 0;
  for (let i = 0; i < runs.getUint32(12); i++) {
    const many = runs.getUint32(16 + 8 * i);
    frames += many;
    spans += many * runs.getUint32(20 + 8 * i);
  }
  return { codec: word(kind, 20), pixels: [kind.getUint16(48), kind.getUint16(50)], frames, fps: spans ? frames * scale / spans : undefined };
}

const SEGMENT = 0x18538067, TRACKS = 0x1654ae6b, TRACK = 0xae, TYPE = 0x83, CODEC = 0x86, EACH = 0x23e383;
const VIDEO = 0xe0, WIDTH = 0xb0, HEIGHT = 0xba;

/** matroska reads the film's track out of a WebM or MKV. */
function matroska(view) {
  const found = {};
  let film = true; // numbers are of the track that was last begun
  for (let at = 0; at + 12 < view.byteLength;) {
    const id = number(view, at, false);
    const size = number(view, at + id.length, true);
    at += id.length + size.length;
    if ([SEGMENT, TRACKS, TRACK, VIDEO].includes(id.value)) continue; // what it holds comes next
    if (id.value === TYPE) film = view.getUint8(at) === 1;
    if (film && id.value === CODEC) found.codec = text(view, at, size.value);
    if (film && id.value === EACH) found.fps = 1e9 / unsigned(view, at, size.value);
    if (film && [WIDTH, HEIGHT].includes(id.value)) (found.pixels ??= [])[id.value === WIDTH ? 0 : 1] = unsigned(view, at, size.value);
    at += size.value;
  }
  return found;
}

/** number is one of Matroska's: its first bit that is set tells its length. */
function number(view, at, unmark) {
  const first = view.getUint8(at), length = Math.clz32(first) - 23;
  let value = unmark ? first & (0xff >> length) : first;
  for (let i = 1; i < length; i++) value = value * 256 + view.getUint8(at + i);
  return { value, length };
}

const unsigned = (view, at, size) => Array.from({ length: size }, (_, i) => view.getUint8(at + i)).reduce((sum, b) => sum * 256 + b, 0);
const text = (view, at, size) => String.fromCharCode(...new Uint8Array(view.buffer, view.byteOffset + at, Math.min(size, 40)));
