// The server's description of a take's file. Browsers do not report a video's frames, rate or codec.
import { address } from "../parts/file.js";
import { absence, retryLater } from "./outage.js";

/**
 * @typedef {object} FileInfo Whatever is unknown is undefined.
 * @property {number} [fps]
 * @property {number} [frames]
 * @property {number} [duration] Seconds of video or animation, without any audio that outlasts it.
 * @property {number} [start] The time of the first frame, in seconds.
 * @property {string} [codec]
 * @property {number} [bits]
 * @property {boolean} [hdr]
 * @property {number} [width] Of a clip as it is displayed, like its height.
 * @property {number} [height]
 * @property {number[]} [pixels] The stored width and height.
 */

const hdrTransfers = [16, 18]; // PQ and HLG, as ITU-T H.273 numbers them

/** @type {Map<string, Promise<FileInfo>>} */
const known = new Map();

/** @type {(take: any) => Promise<FileInfo>} Waits through a dropout, and never rejects. After a failure, the next call asks again. */
export function head(take) {
  if (!known.has(take.id)) {
    known.set(
      take.id,
      read(take).catch(async (error) => {
        const dropped = error instanceof TypeError && (await absence(address(take, { info: 1 }))) === "offline";
        if (dropped) await new Promise((resume) => retryLater(() => resume(undefined), "offline"));
        known.delete(take.id);
        return dropped ? head(take) : {};
      }),
    );
  }
  return known.get(take.id);
}

/** @type {(take: any) => Promise<FileInfo>} */
async function read(take) {
  const response = await fetch(address(take, { info: 1 }), { cache: "no-store" });
  if (!response.ok || !response.headers.get("Content-Type")?.startsWith("application/json")) {
    await response.body?.cancel(); // during an upgrade, an older server sends the whole file
    throw new Error("no description");
  }
  const { rate, frames, seconds, start, codec, bits, colour, width, height, pixel_aspect: aspect, rotation } = await response.json();
  const across = aspect ? Math.round((width * aspect.num) / aspect.den) : width;
  const displayed = frames && width && (rotation % 180 ? { width: height, height: across } : { width: across, height });
  return {
    fps: rate && rate.num / rate.den,
    frames,
    duration: seconds,
    start,
    codec,
    bits,
    hdr: hdrTransfers.includes(colour?.transfer),
    pixels: width && [width, height],
    ...displayed,
  };
}
