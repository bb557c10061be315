// What a workflow makes and needs, shown before it is added as a template.
import { el } from "../dom.js";
import { pill } from "../parts/pill.js";
import { bytes, count, list, upper } from "../words.js";

/**
 * @typedef {API.PreviewModel} Model
 * @typedef {API.PreviewLicence} Licence
 * @typedef {API.PreviewPreview} Preview
 */

/** @type {Record<string, string>} */
const fileNouns = { image: "image", video: "video clip", audio: "audio file", "3d": "3D model" };

/** @type {(p: Preview) => string} It can be empty, because short prompts and other loaders aren't recognised. */
function inputs(p) {
  const files = Object.entries(fileNouns)
    .filter(([kind]) => p.files[kind])
    .map(([kind, noun]) => count(p.files[kind], noun));
  return upper(list([...(p.prompt ? ["a text prompt"] : []), ...files]));
}

/** @type {(p: Preview) => string} */
export function download(p) {
  if (p.models.some((m) => m.conflict && !m.optional)) return "Unknown until the name conflict is resolved";
  const unknown = `${count(p.unknown_sizes, "model")} of unknown size`;
  if (p.unknown_sizes) {
    const listed = p.listed_size ? ` The catalogue lists ${bytes(p.listed_size)} for all its models.` : "";
    return `${p.download ? `${bytes(p.download)}, plus ${unknown}` : unknown}.${listed}`;
  }
  if (p.download) return `${bytes(p.download)} on each GPU machine`;
  const some = (/** @type {string} */ state) => p.models.some((m) => !m.optional && m.state === state);
  if (some("no_link")) return "Unknown until every model has a link";
  return some("listed") ? "Nothing extra: your workshop already uses these models" : "Nothing to download";
}

/** @type {(m: Model) => HTMLElement} */
function modelRow(m) {
  const size = m.size ? bytes(m.size) : "Size unknown";
  const [words, tone] = m.conflict
    ? ["Name conflict", "bad"]
    : m.state === "present"
      ? ["Already downloaded", "go"]
      : m.state === "listed"
        ? ["Already on the model list", "none"]
        : m.optional
          ? ["Optional, not downloaded", "none"]
          : m.state === "no_link"
            ? ["No download link", "bad"]
            : [size, "none"];
  return el(
    "li",
    el("span.grow", m.name, !m.optional && m.problem && el("span.sub", `${upper(m.problem)}.`)),
    el("span.line", m.gated && pill("Gated", "hold"), pill(words, tone)),
  );
}

/** @type {(l: Licence) => HTMLElement} */
function licenceRow(l) {
  const name = l.link.startsWith("https://")
    ? el("a", { href: l.link, target: "_blank", rel: "noreferrer" }, l.name || "See the model's page")
    : l.name || "Unknown";
  return el(
    "li",
    el("span.grow", name, el("span.sub", l.models.join(", "))),
    l.restricted && pill("May restrict commercial use", "hold"),
    l.not_in_eu && pill("Not licensed in the EU", "bad"),
    l.notice && el("span.sub", l.notice),
  );
}

/** @type {(p: Preview) => string} */
function version({ comfyui: v }) {
  const needs = v.needed ? `Needs ${v.needed} or later.` : `No minimum version is stated.${v.saved_with && ` Made with ${v.saved_with}.`}`;
  return `${needs} ${v.running ? `Your GPUs run ${v.running}.` : "No GPU is reporting its version now."}`;
}

/** @type {(p: Preview) => [string, string][]} Each warning with its tone. */
function warnings(p) {
  const required = p.models.filter((m) => !m.optional);
  const missing = p.missing_nodes.length > 6 ? [...p.missing_nodes.slice(0, 5), `${p.missing_nodes.length - 5} more`] : p.missing_nodes;
  return /** @type {[string, string][]} */ (
    [
      p.licences.some((l) => l.not_in_eu) && [
        "This template uses a model that isn't licensed in the EU, where Verda's GPUs are. Other countries may be excluded too. Read its licence before you add it.",
        "bad",
      ],
      p.comfyui.too_old && ["This template needs a newer ComfyUI than your GPUs run. Update ComfyUI before participants use it.", "bad"],
      missing.length > 0 && [`Your GPUs don't have these node types: ${list(missing)}.`, "bad"],
      p.models.some((m) => m.conflict) && [
        "The workshop already has a different model with the same name. You'll need to choose which file to use.",
        "bad",
      ],
      required.some((m) => m.state === "no_link") && [
        "A model has no download link. You'll need to add one before this template can run.",
        "hold",
      ],
      required.some((m) => m.gated) && [
        "A model is gated. Accept its licence on the model's page, and check that Hugging Face or Civitai is connected under Connections.",
        "hold",
      ],
      p.fp8_on_mac && [
        "This template uses an FP8 model, and FP8 models reportedly fail on a Mac's GPU. Choose an FP16 or BF16 template to run on your Mac.",
        "hold",
      ],
      p.paid && [
        "This template calls a paid service. Each participant needs their own Comfy.org key with credits, and their prompts and files are sent to that service.",
        "hold",
      ],
    ].filter(Boolean)
  );
}

/** @type {(p: Preview, notice?: HTMLElement, speed?: unknown[]) => HTMLElement} */
export function templatePreview(p, notice, speed) {
  const row = (/** @type {string} */ name, /** @type {unknown[]} */ ...content) => el("div", el("dt", name), el("dd", content));
  return el(
    "div.template-preview.stack",
    warnings(p).map(([words, tone]) => el("p.trouble", { "data-tone": tone }, words)),
    notice,
    el(
      "dl",
      row("Makes", upper(list(p.makes.map((kind) => ({ image: "images", "3d": "3D models" })[kind] ?? kind))) || "Unknown"),
      inputs(p) && row("Input", inputs(p)),
      speed && row("Speed", speed),
      row("Download", download(p)),
      p.models.length > 0 && row("Models", el("ul", p.models.map(modelRow))),
      p.licences.length > 0 &&
        row(
          "Licences",
          el("ul", p.licences.map(licenceRow)),
          el("p.quiet.small", "Read each licence before class. Some exclude regions, such as the EU, or forbid commercial use."),
        ),
      row(
        "ComfyUI",
        version(p),
        !p.nodes_checked &&
          el(
            "p.quiet.small",
            "Missing node types and paid services can't be detected until a GPU has connected. ",
            !p.paid && "For a paid service, each participant needs their own Comfy.org key.",
          ),
      ),
    ),
  );
}
