// Lists where a plan differs from its workflow, and how each difference is reset.
import { isSeed, keyOf } from "./form-model.js";
import { twoDecimals } from "./format-presets.js";
import { isFormatField, ownFile, ownSeconds, stillField } from "./take-plan.js";
import { ownSize, shapeFor, valuesOf } from "./take-size.js";

/** @typedef {import("./form-model.js").Form} Form */
/** @typedef {import("./take-plan.js").Overrides} Overrides */
/** @typedef {import("./take-plan.js").Plan} Plan */
/** @typedef {{label: string, now: string, saved: string, reset: Overrides}} Change */

/** @type {(form: Form, plan: Plan, inputs: import("./take-plan.js").PlanInputs) => Change[]} */
function formatChanges(form, plan, { overrides, film }) {
  const differs = (/** @type {import("./form-model.js").Field} */ field) => field && plan.values.get(field) !== field.value,
    sizeFields = [...form.sides, form.ratioChoice].filter(Boolean),
    own = ownSize(form),
    hasFilmShape = shapeFor(form, own.ratio).ratio === shapeFor(form, film.ratio).ratio;
  return [
    sizeFields.some(differs) && {
      label: "Size",
      now: sizeFields.map((field) => plan.values.get(field)).join(" × ") + (plan.isDraft ? ", draft" : ""),
      saved: valuesOf(sizeFields).join(" × "),
      reset: { ...own, ratio: hasFilmShape ? null : "own", values: form.ratioChoice ? { [keyOf(form.ratioChoice)]: undefined } : {} },
    },
    plan.frameRate && {
      label: "Frame rate",
      now: `${twoDecimals(plan.fps)} fps${overrides.fps ? "" : ", like the film"}`,
      saved: `${twoDecimals(form.timing.fps)} fps`,
      reset: { fps: form.timing.fps === film.fps ? null : "own" },
    },
    overrides.seconds &&
      differs(form.frames ?? form.duration) && {
        label: "Length",
        now: `${twoDecimals(plan.seconds)} s`,
        saved: `${twoDecimals(ownSeconds(form))} s`,
        reset: { seconds: null },
      },
  ];
}

/** @type {(form: Form, plan: Plan, inputs: import("./take-plan.js").PlanInputs) => Change[]} Only the shot's still needs overriding. */
const fileChanges = (form, plan, { still }) =>
  form.files.map((field) => {
    const own = ownFile(form, field),
      input = plan.files.get(field);
    return (
      (own || field.optional) &&
      input?.value !== own?.value && {
        label: field.label,
        now: input?.label ?? "None",
        saved: own?.label ?? "None",
        reset: { files: { [field.slot]: still && field === stillField(form) ? (own ?? null) : undefined } },
      }
    );
  });

/**
 * A class template's size, length and files are meant to be replaced, and the bar shows them, so they aren't listed.
 * @type {(form: Form, plan: Plan, inputs: import("./take-plan.js").PlanInputs) => Change[]}
 */
export function changesOf(form, plan, inputs) {
  if (form.mode) return [];
  const settings = [...plan.values].map(
    ([field, value]) =>
      field !== plan.promptField &&
      field !== form.ratioChoice &&
      !isFormatField(form, field) &&
      value !== (isSeed(field) ? "" : field.value) && {
        label: field.label,
        now: value || "Empty",
        saved: isSeed(field) ? "Random" : field.value || "Empty",
        reset: { values: { [keyOf(field)]: undefined } },
      },
  );
  return [...(form.isPersonal ? [...formatChanges(form, plan, inputs), ...fileChanges(form, plan, inputs)] : []), ...settings].filter(
    Boolean,
  );
}
