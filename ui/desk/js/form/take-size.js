// Turns a shape and a size preset into the values of a form's size fields, and back.
import { distance, filmShapes, fitSize, ratioIn, scaledValue, twoDecimals } from "./format-presets.js";

/** @typedef {import("./form-model.js").Form} Form */
/** @typedef {{value: string, name: string, ratio: number}} Shape */

export const draftPixels = 0.4; // of the full size's
const sameShape = 0.04; // a distance

/** @type {<T>(list: T[], ratio: number, ratioOf: (item: T) => number) => T} */
export const nearestOf = (list, ratio, ratioOf) => list.toSorted((a, b) => distance(ratioOf(a), ratio) - distance(ratioOf(b), ratio))[0];

/** @type {(fields: {value: string}[]) => string[]} */
export const valuesOf = (fields) => fields.map(({ value }) => value);

/** @type {(sides: string[]) => number} It is NaN without a width and a height. */
export const ratioOfSides = ([width, height]) => Number(width) / Number(height);

/** @type {(form: Form) => Shape[]} The workflow's own shape comes first. */
export function shapesOf(form) {
  const own = ratioOfSides(valuesOf(form.fullSides)),
    named = filmShapes.find((name) => distance(ratioIn(name), own) < sameShape);
  const others = filmShapes.filter((name) => name !== named).map((name) => ({ value: String(ratioIn(name)), name, ratio: ratioIn(name) }));
  return [{ value: "own", name: named ?? `${twoDecimals(own)}:1`, ratio: own }, ...others];
}

/** @type {(form: Form, ratio: number) => Shape} */
export function shapeFor(form, ratio) {
  const nearest = nearestOf(shapesOf(form), ratio, (shape) => shape.ratio);
  return distance(nearest.ratio, ratio) < 2 * sameShape ? nearest : { value: "custom", name: "Custom", ratio };
}

/** @type {(form: Form, sides: string[]) => number} It is proportional to the pixel count. */
const pixelsOf = ({ sides: [field] }, [first, second]) => (second ? Number(first) * Number(second) : Number(first) ** field.pixel_power);

/** @type {(form: Form, ratio: number, isDraft: boolean) => string[]} */
export function presetSides(form, ratio, isDraft) {
  const { fullSides } = form,
    full = valuesOf(fullSides),
    share = isDraft ? draftPixels : 1;
  if (fullSides.length < 2) return fullSides.map((field) => scaledValue(field, share));
  if (!isDraft && distance(ratio, ratioOfSides(full)) < sameShape) return full;
  return fitSize(ratio, pixelsOf(form, full) * share, fullSides).map(String);
}

/** @type {(form: Form, sides: string[]) => boolean} */
export const isDraftSize = (form, sides) => pixelsOf(form, sides) < 0.7 * pixelsOf(form, valuesOf(form.fullSides));

/** @type {(form: Form) => {ratio?: number, draft?: boolean, custom?: string[]}} The choices that give exactly a form's own size. */
export function ownSize(form) {
  const sides = valuesOf(form.sides),
    ratio = ratioOfSides(sides) || ratioIn(form.ratioChoice?.value ?? "") || undefined;
  if (!sides.length) return { ratio };
  const draft = [false, true].find((isDraft) => String(presetSides(form, shapeFor(form, ratio).ratio, isDraft)) === String(sides));
  return { ratio, draft: draft ?? isDraftSize(form, sides), custom: draft === undefined ? sides : undefined };
}
