// Title cards. The browser draws them, so they can use any script that it has a font for, and uploads them as stills.
import { dialog, el, toast } from "../parts/dom.js";
import { ask, get } from "../parts/gate.js";
import { cardFolder, isTitleCard } from "../parts/take-names.js";

const longSide = 1920,
  maxLength = 500,
  lineHeight = 1.35,
  safeArea = 0.8;

/** @type {(context: CanvasRenderingContext2D, paragraph: string, width: number) => string[]} Breaks between words. */
function wrap(context, paragraph, width) {
  const lines = [""];
  for (const { segment, isWordLike } of new Intl.Segmenter(undefined, { granularity: "word" }).segment(paragraph)) {
    if (isWordLike && lines.at(-1).trim() && context.measureText(lines.at(-1) + segment).width > width) lines.push(segment);
    else lines[lines.length - 1] += segment;
  }
  return lines.map((line) => line.trim());
}

/** @type {(canvas: HTMLCanvasElement, text: string) => void} Draws white text on black, as large as fits. */
function draw(canvas, text) {
  const { width, height } = canvas,
    context = canvas.getContext("2d", { alpha: false }),
    family = getComputedStyle(document.body).fontFamily;
  let size = Math.min(width, height) / 10,
    lines = [];
  for (; ; size *= 0.9) {
    context.font = `500 ${size}px ${family}`;
    lines = text.split("\n").flatMap((paragraph) => wrap(context, paragraph, width * safeArea));
    const fits =
      lines.length * size * lineHeight <= height * safeArea &&
      lines.every((line) => context.measureText(line).width <= width * (safeArea + 0.1));
    if (fits || size < 2) break;
  }
  context.fillStyle = "#000";
  context.fillRect(0, 0, width, height);
  Object.assign(context, { fillStyle: "#fff", textAlign: "center", textBaseline: "middle" });
  lines.forEach((line, i) => {
    context.direction = el("bdi", line).matches(":dir(rtl)") ? "rtl" : "ltr";
    context.fillText(line, width / 2, height / 2 + (i - (lines.length - 1) / 2) * size * lineHeight);
  });
}

/** @type {(canvas: HTMLCanvasElement) => Promise<import("./cut-timeline.js").Source>} */
async function upload(canvas) {
  const body = new FormData();
  body.append("subfolder", cardFolder);
  body.append("image", await new Promise((done) => canvas.toBlob(done, "image/png")), "Title card.png");
  const { name } = await ask("../upload/image", { method: "POST", body });
  return (await get("cut")).sources.find((source) => isTitleCard(source) && source.file.filename === name);
}

/**
 * Asks for a card's text. The dialog stays open if the card can't be saved.
 * @param {string} text Empty for a new card.
 * @param {{width: number, height: number}} frame
 * @param {(clip: import("./cut-timeline.js").Clip, source: import("./cut-timeline.js").Source) => void} use
 */
export function editCard(text, { width, height }, use) {
  const scale = longSide / Math.max(width, height);
  const canvas = el("canvas.card-preview", { width: Math.round(width * scale), height: Math.round(height * scale), "aria-hidden": "true" });
  const input = el(
    "textarea",
    { rows: 3, maxlength: maxLength, dir: "auto", autofocus: true, oninput: () => draw(canvas, input.value.trim()) },
    text,
  );
  draw(canvas, text);
  const save = async () => {
    const card = input.value.trim();
    if (!card) throw new Error("Enter the card's text.");
    const source = await upload(canvas);
    use({ ...(await get(`cut/clips/${source.id}`)), card }, source);
  };
  dialog({
    title: "Title card",
    yes: text ? "Save" : "Add",
    body: [el("label", "Text", input), canvas],
    do: () =>
      save().catch((error) => {
        toast(error.message, null, "bad");
        return false;
      }),
  });
}
