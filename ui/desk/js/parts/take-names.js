// The names of takes and shots.
import { day } from "./words.js";

/** @type {(shotID?: string) => string | undefined} The ID of the film whose renders a shot holds. */
export const renderedFilm = (shotID) => (shotID === "rendered-cuts" ? "first" : /^rendered-cuts-(.+)/.exec(shotID)?.[1]);

/** @type {(take: any) => string} A take's name within its shot. A file that no job made has no number. */
export const called = (take) => (take.n ? `${renderedFilm(take.shot_id) ? "Render" : "Take"} ${take.n}` : take.file.filename);

/** @type {(take: any) => string} */
export const shotOf = (take) => take.shot_title || take.shot || (take.shot_id ? `Unsaved workflow (${day(take.at)})` : "No workflow");

/** @type {(take: any) => string} A take's name outside its shot. */
export const title = (take) => [take.title ?? called(take), take.owner_name ?? shotOf(take)].join(" · ");

/** @type {(file: string) => string} */
export const modelName = (file) => file.replace(/\.safetensors$/, "");

/** @type {(take: any) => string[]} A sentence about each LoRA that ComfyUI couldn't apply. */
export const loraWarnings = (take) =>
  Object.entries(take.unapplied_loras ?? {}).map(([file, part]) => {
    const problem = part === "all" ? `the LoRA “${modelName(file)}”, so it had no effect` : `most of the LoRA “${modelName(file)}”`;
    return `ComfyUI couldn't apply ${problem}. It was probably made for a different model.`;
  });

/** @type {(take: any) => string} A take or an upload, as a workflow names it. */
export const valueOf = ({ file }) => [file.subfolder, file.filename].filter(Boolean).join("/") + (file.type === "input" ? "" : " [output]");

/** @type {(take: any) => boolean} */
export const isRenderedCut = ({ file, job }) => file?.subfolder === "cuts" && !job;

export const cardFolder = "title-cards";

/** @type {(media: any) => boolean} Title cards are stored as uploads. */
export const isTitleCard = ({ file }) => file.type === "input" && file.subfolder === cardFolder;
