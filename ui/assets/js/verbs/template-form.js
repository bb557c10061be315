// The dialog in which the instructor edits a template's form.
import { el } from "../dom.js";
import { get } from "../feed.js";
import { button } from "../parts/button.js";
import { toast } from "../parts/toast.js";
import { upper } from "../words.js";
import { ask, operation } from "./do.js";
import { openDialog } from "./form.js";

/** @typedef {API.TemplatesField} Field */

/** @type {(f: Field) => string} Where a field is in the graph, and its value. */
const describe = (f) => [f.node_name, f.value.length > 40 ? `${f.value.slice(0, 40)}…` : f.value].filter(Boolean).join(": ");

/** @type {(fields: Field[]) => object[]} */
const choices = (fields) => fields.map(({ node, widget, label }) => ({ node, widget, label }));

/**
 * Creates an editor that moves fields between two lists, and orders and labels those in the first.
 * @param {Field[]} fields
 * @param {Field[]} others
 * @param {string} noun "field" or "setting"
 * @returns {{ nodes: HTMLElement[], changed: () => boolean }}
 */
function fieldList(fields, others, noun) {
  const before = JSON.stringify(choices(fields));
  const list = el("ul.form-fields", { "aria-label": `${upper(noun)}s` });
  const adder = el("select", { name: `add-${noun}`, onchange: () => transfer(others, Number(adder.value), fields) });

  /** @type {(from: Field[], at: number, to: Field[]) => void} */
  function transfer(from, at, to) {
    to.push(...from.splice(at, 1));
    draw();
    adder.focus();
  }

  /** @type {(at: number, by: number) => void} */
  function move(at, by) {
    if (!fields[at + by]) return;
    fields.splice(at + by, 0, ...fields.splice(at, 1));
    draw();
    list.children[at + by].querySelector(`[data-move="${by}"]`).focus();
  }

  /** @type {(f: Field, at: number) => HTMLElement} */
  function row(f, at) {
    const arrow = (/** @type {string} */ way, /** @type {number} */ by) =>
      button("", {
        icon: "down",
        look: "plain",
        label: `Move ${f.label} ${way}`,
        "data-move": String(by),
        "data-repeats": true,
        "aria-disabled": String(!fields[at + by]),
        press: () => move(at, by),
      });
    const label = el("input", {
      type: "text",
      value: f.label,
      maxlength: 60,
      autocomplete: "off",
      "aria-label": `Label of ${noun} ${at + 1}`,
      oninput: () => {
        f.label = label.value;
      },
    });
    return el(
      "li",
      label,
      arrow("up", -1),
      arrow("down", 1),
      button("", { icon: "close", look: "plain", label: `Remove ${f.label}`, press: () => transfer(fields, at, others) }),
      el("span.quiet.small", describe(f)),
    );
  }

  function draw() {
    list.replaceChildren(...fields.map(row));
    adder.replaceChildren(
      el("option", { value: "", disabled: true, selected: true }, others.length ? "Choose a setting" : "No other settings"),
      ...others.map((f, at) => el("option", { value: String(at) }, `${f.label} (${describe(f)})`)),
    );
  }

  draw();
  return { nodes: [list, el("label", `Add a ${noun}`, adder)], changed: () => JSON.stringify(choices(fields)) !== before };
}

/** editForm takes a template. */
export const editForm = operation(
  "templates.set-form",
  async (/** @type {import("../views/templates.js").Template} */ { name, title, purpose: shown }) => {
    const [why, form] = await get(`api/templates/form?${new URLSearchParams({ name })}`);
    if (why) return toast(why, { bad: true });
    const /** @type {Field[]} */ fields = form.fields ?? [],
      /** @type {Field[]} */ settings = form.settings ?? [];
    const main = fieldList(fields, form.others ?? [], "field"),
      more = fieldList(settings, form.other_settings ?? [], "setting");
    const purpose = el("input", {
      name: "purpose",
      value: form.purpose ?? "",
      placeholder: form.purpose ? "" : shown,
      maxlength: 40,
      autocomplete: "off",
    });
    const opening = (/** @type {string} */ value, /** @type {string} */ words, /** @type {string} */ hint) =>
      el(
        "label.choice",
        el("input", { type: "radio", name: "opens", value, checked: form.opens_as_form === (value === "form") }),
        words,
        el("small", hint),
      );
    const opens = el(
      "div.stack",
      { role: "radiogroup", "aria-label": "Opens as" },
      opening("graph", "Open as a graph", "Participants see the nodes, and can switch to the form."),
      opening("form", "Open as a form", "Participants see the fields in ComfyUI's App Mode, and can switch to the graph."),
    );

    /** @type {(chosen: Field[], rest: object) => Promise<boolean>} */
    async function save(chosen, rest) {
      const saved = await ask(
        {
          name,
          version: form.version,
          fields: choices(chosen),
          opens: opens.querySelector(":checked").value,
          purpose: purpose.value,
          ...rest,
        },
        "api/templates/form",
      );
      if (saved) toast(`Saved the form for ${title}.`);
      return Boolean(saved);
    }

    const box = openDialog({
      title: `Edit the form for ${title}`,
      yes: "Save",
      also: [
        (form.source === "edited" || form.settings_edited) &&
          button("Reset fields", { press: async () => (await save([], { reset_settings: true })) && box.close() }),
      ],
      body: [
        el("label", "Purpose", purpose),
        form.outdated &&
          el(
            "p.trouble",
            { "data-tone": "hold" },
            "The template was replaced and no longer has all the fields you chose, so its default fields are shown.",
          ),
        el("h2", "Fields"),
        !fields.length &&
          el(
            "p.quiet",
            "No fields were found. Add them below. Some settings are listed only after a GPU that can run this template has connected.",
          ),
        main.nodes,
        (form.settings || form.other_settings) && [el("h2", "More settings on the Film page"), more.nodes],
        opens,
        el(
          "p.quiet.small",
          "Only settings that are visible without opening a subgraph can be fields. Participants' saved copies don't change.",
        ),
      ].flat(2),
      do: () => {
        const sameOpening = opens.querySelector(":checked").value === (form.opens_as_form ? "form" : "graph");
        if (!main.changed() && !more.changed() && !form.outdated && sameOpening && purpose.value === purpose.defaultValue) return true;
        if (!main.changed() || fields.length)
          return save(main.changed() || form.source === "edited" ? fields : [], more.changed() ? { settings: choices(settings) } : {});
        toast("Add at least one field.", { bad: true });
        return false;
      },
    });
    return box;
  },
);
