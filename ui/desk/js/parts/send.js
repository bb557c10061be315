// A file on its way, part by part. It waits out what passes by itself, such as a lost line.
import { online, sleep } from "./connection.js";
import { ask, post } from "./gate.js";

const passing = [0, 404, 502, 503, 504]; // 404: another gateway answers now
const longest = 15_000, forOnePart = 300_000; // milliseconds

/**
 * send resolves to the gateway's last answer. folder is a model's, else undefined. told({ id, have, waits }) hears
 * how far it is; signal ends it.
 */
export async function send(file, folder, told, signal) {
  let whole = ""; // its id, when all parts are there: the answer to finish may get lost
  for (let pause = 500; ; pause = Math.min(longest, pause * 2)) {
    signal.throwIfAborted();
    try {
      if (whole) return await post(`uploads/${whole}/finish`, {});
      const source = { name: file.name, size: file.size, mark: `${file.lastModified}`, folder };
      const { id, part, have } = await post("uploads", source);
      for (let at = have; at < file.size; pause = 500) {
        told({ id, have: at, waits: false });
        const body = await file.slice(at, at + part).arrayBuffer().catch(() => {
          throw new Error("Can't read this file. It may have been changed or moved, or it may be a folder. Choose it again.");
        });
        const either = AbortSignal.any([signal, AbortSignal.timeout(forOnePart)]);
        at = (await ask(`uploads/${id}?at=${at}`, { method: "PUT", body, signal: either })).have ?? at;
      }
      told({ id, have: file.size, waits: false });
      signal.throwIfAborted();
      whole = id;
      return await post(`uploads/${id}/finish`, {});
    } catch (e) {
      if (signal.aborted || !passing.includes(e.status)) throw e;
      if (e.status === 404) whole = "";
      told({ waits: true });
      await (e.status ? sleep(pause) : online());
    }
  }
}
