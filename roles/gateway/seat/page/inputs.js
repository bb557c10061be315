// Asks for a file when a run is refused because one is missing. Official templates name sample files that
// the workshop doesn't have, and the stock frontend only says that the file "couldn't be loaded".
// @ts-expect-error ComfyUI's frontend serves this module.
import { api } from "../../scripts/api.js";
// @ts-expect-error ComfyUI's frontend serves this module.
import { app } from "../../scripts/app.js";

/** @type {Record<string, string>} */
const nouns = { image: "an image", video: "a video", audio: "an audio file" };

/** @type {{ node: any, kind: string, file: string } | undefined} The first missing file of the last refused run. */
let missing;

/** @param {Record<string, { errors?: { details?: string }[] }>} nodeErrors */
function findMissing(nodeErrors) {
  for (const [id, { errors = [] }] of Object.entries(nodeErrors)) {
    const match = errors.map((e) => /Invalid (image|video|audio) file: (.*)/.exec(e.details ?? "")).find(Boolean);
    if (match) return { node: (app.rootGraph ?? app.graph).getNodeById(id), kind: match[1], file: match[2] };
  }
  return undefined;
}

/**
 * Watches for refused runs.
 * @param {() => void} changed Called when the notice may have changed.
 */
export function followInputs(changed) {
  const { queuePrompt } = api;
  api.queuePrompt = async function (/** @type {unknown[]} */ ...args) {
    missing = undefined;
    try {
      return await queuePrompt.apply(this, args);
    } catch (error) {
      missing = findMissing(/** @type {any} */ (error)?.response?.node_errors ?? {});
      throw error;
    } finally {
      changed();
    }
  };
}

/** Returns the workshop panel's card about a missing input file, if there is one. */
export function inputs() {
  if (!missing) return [];
  const { node, kind, file } = missing;
  const upload = node?.widgets?.find((/** @type {{ name: string }} */ w) => w.name === "upload");
  const dismiss = () => {
    missing = undefined;
  };
  const choose = () => {
    dismiss();
    upload.callback();
  };
  return [
    {
      key: "missing input",
      urgent: true,
      text: `Choose ${nouns[kind]}${node ? ` in the ${node.title} node` : ""}, then run the workflow again. “${file}” isn't one of your files.`,
      buttons: [...(upload?.callback ? [{ words: `Upload ${nouns[kind]}`, press: choose }] : []), { words: "OK", press: dismiss }],
    },
  ];
}
