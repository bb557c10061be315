// Asking for dailies: which settings differ from the draft's.
import { dialog, el, toast } from "./dom.js";
import { setting } from "./differ.js";
import { get, post } from "./gate.js";
import { called } from "./player.js";
import { count } from "./words.js";

/**
 * Warns while a width or height isn't a multiple of its step. ComfyUI accepts such a size, and rounds it.
 * @param {HTMLInputElement} input
 * @param {number} step
 * @returns {HTMLElement}
 */
function stepWarning(input, step) {
  const warning = el("span.quiet.small", { role: "status" });
  input.addEventListener("input", () => {
    const size = Number(input.value), below = size - size % step;
    const nearest = [below, below + step].filter((n) => n > 0).join(" or ");
    warning.textContent = size > 0 && size !== below ? `This workflow uses multiples of ${step}, so ${size} will probably be rounded down. Use ${nearest} for an exact size.` : "";
  });
  return warning;
}

function field(s) {
  const input = s.options
    ? el("select", [...new Set([s.value, ...s.options])].map((value) => el("option", value)))
    : el("input", { type: "number", step: "any", placeholder: `${s.value} (same as draft)` });
  input.name = s.name;
  const change = () => {
    if (input.value === "" || input.value === s.value) return [];
    return { node: s.node, input: s.input, value: s.options ? input.value : Number(input.value) };
  };
  const label = el("label", el("span", setting(s.name), el("span.quiet", ` · ${s.of}`)), input, s.step && stepWarning(input, s.step));
  return { main: s.main, change, label };
}

/** tonight asks for dailies of takes of one shot; asked is called when some were taken. */
export async function tonight(takes, asked) {
  const said = await get(`takes/${takes[0].id}/settings`).catch((e) => void toast(e.message, null, "bad"));
  if (!said) return;
  const fields = said.settings.map(field), labels = (main) => fields.filter((f) => f.main === main).map((f) => f.label);
  const fixedSteps = takes[0].steps > 0 && !said.settings.some((s) => s.name === "steps");
  let left = takes;
  dialog({
    title: `Render ${takes.length > 1 ? count(takes.length, "take") : called(takes[0])} tonight`,
    yes: "Add to overnight renders",
    body: [
      el("p", "Choose the settings to change for the final render. The seed, prompt and other settings stay the same. ",
        "With most models, changing the size also changes the composition."),
      labels(true),
      fixedSteps && el("p.quiet", `This workflow always uses ${takes[0].steps} steps, so it has no Steps setting.`),
      labels(false).length > 0 && el("details", el("summary", "Other settings"), el("div.stack", labels(false))),
    ],
    do: async (box) => {
      const invalid = box.querySelector(":invalid"); // its value reads as "", which would mean unchanged
      invalid?.closest("details")?.setAttribute("open", "");
      if (invalid) return invalid.reportValidity();
      const changes = fields.flatMap((f) => f.change()), refused = new Map();
      for (const t of left) await post(`takes/${t.id}/daily`, { changes }).catch((e) => refused.set(t, e.message));
      left = [...refused.keys()];
      asked();
      if (left.length) toast(`Couldn't add ${left.map(called).join(", ")}. ${refused.get(left[0])}`, null, "bad");
      return !left.length;
    },
  });
}
