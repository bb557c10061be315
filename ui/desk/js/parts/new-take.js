// The dialogs that queue variations of a take, or overnight renders.
import { setting } from "./differ.js";
import { $, button, dialog, el, link, toast } from "./dom.js";
import { get } from "./gate.js";
import { listInputs } from "./input-picker.js";
import { isNumber, settingControl } from "./new-take-fields.js";
import { TakeForm, checkInputs, queueJobs, repeatWarning, settingsGrid, valueOfControl } from "./take-form.js";
import { called, shotOf, title } from "./take-names.js";
import { about, count } from "./words.js";

/** @typedef {import("./new-take-fields.js").Field} Field */

/** @type {(...children: any[]) => HTMLElement | false} */
const moreSettings = (...children) =>
  children.flat().some(Boolean) && el("details", el("summary", "More settings"), el("div.stack", children));

/** FormDialog loads a take's form, shows errors beside it, and sends one request at a time. */
class FormDialog {
  content = el("div.stack", el("p.quiet", "Loading…"));
  estimate = el("p.estimate", { role: "status" });
  #busy = false;

  /**
   * @param {string} name
   * @param {(overrides: object) => Promise<string | null>} queue Resolves to the confirmation, or to null if nothing was sent.
   */
  constructor(name, queue) {
    this.queue = queue;
    this.box = dialog({
      title: name,
      body: this.content,
      also: [this.estimate],
      yes: "Queue",
      do: () => {
        this.#submit({});
        return false;
      },
    });
    this.box.classList.add("new-take");
    this.yes = Object.assign($("[data-yes]", this.box), { hidden: true });
    this.trouble = $(".trouble", this.box);
    let edited = false;
    this.content.addEventListener("input", () => (edited = true));
    // Neither a stray click on the backdrop nor the second half of a double click closes it.
    this.box.addEventListener("mousedown", (e) => e.target === this.box && (edited || e.detail > 1) && e.stopImmediatePropagation(), true);
    this.box.addEventListener("keydown", (e) => e.key === "Enter" && (e.ctrlKey || e.metaKey) && this.yes.click());
  }

  /**
   * @param {string} heading
   * @param {string} query Of GET new.
   * @param {(form: any) => HTMLElement | Promise<HTMLElement>} draw
   */
  async load(heading, query, draw) {
    this.trouble.hidden = true;
    try {
      const form = (this.form = await get(`new?${query}`));
      const body = form.declined
        ? [el("p", form.declined), el("div.line", link("Open in ComfyUI", form.open, { icon: "out", look: "main" }))]
        : [await draw(form)];
      this.content.replaceChildren(el("h2", heading), ...body);
      this.yes.hidden = Boolean(form.declined);
      const first = $("a, textarea[name=prompt], [data-new-take=overnight] :is(input, select)", this.content) ?? this.yes;
      first.focus();
      if (first.name === "prompt") first.setSelectionRange(first.value.length, first.value.length);
    } catch (error) {
      this.content.replaceChildren(el("div.line", button("Try again", { icon: "retry", press: () => this.load(heading, query, draw) })));
      this.fail(error.message);
    }
  }

  /**
   * @param {string} message
   * @param {...HTMLElement} actions
   */
  fail(message, ...actions) {
    if (!this.box.open) {
      toast(message, null, "bad");
      return;
    }
    this.trouble.replaceChildren(message, actions.length ? el("span.line.wrap", actions) : "");
    this.trouble.dataset.tone = actions.length ? "hold" : "bad";
    this.trouble.hidden = false;
    this.trouble.scrollIntoView({ block: "nearest" });
    actions[0]?.focus();
  }

  /** @param {object} overrides The answer to a warning about a repeat. */
  async #submit(overrides) {
    if (this.#busy || this.yes.hidden || !checkInputs(this.content, (input) => input.closest("details")?.setAttribute("open", ""))) return;
    this.#busy = true;
    this.yes.setAttribute("aria-busy", "true");
    this.trouble.hidden = true;
    try {
      const message = await this.queue(overrides);
      if (!message) return;
      this.box.close();
      toast(message);
    } catch (error) {
      const answer = (/** @type {string} */ words, /** @type {object} */ choice, look) =>
        button(words, { look, press: () => this.#submit(choice) });
      const actions = error.said?.repeats
        ? [this.form.seeded && answer("New seeds", { new_seeds: true }, "main"), answer("Queue anyway", { allow_repeat: true })]
        : [];
      this.fail(repeatWarning(error, this.form.seeded), ...actions.filter(Boolean));
    } finally {
      this.#busy = false;
      this.yes.removeAttribute("aria-busy");
    }
  }
}

/**
 * @param {any} take
 * @param {object} page
 * @param {any[]} page.takes
 * @param {import("./input-picker.js").Reference[]} page.references
 * @param {import("../film/drafts.js").Drafts} page.drafts
 */
export function queueVariations(take, { takes, references, drafts }) {
  const draftKey = `variations of ${take.id}`;
  /** @type {TakeForm} */
  let form;
  const view = new FormDialog("Variations", async (overrides) => {
    const request = await form.request(overrides);
    if (!request || !view.box.open) return null;
    await queueJobs(request);
    drafts.set(draftKey, undefined);
    return `Queued ${count(request.count, "variation")}.`;
  });
  const update = () => {
    if (!form) return;
    form.update();
    const [time, start] = form.estimate();
    start.append(" ", form.form.estimate.note);
    view.estimate.replaceChildren(time, start);
    view.yes.textContent = `Queue ${count(form.batch.count, "take")}`;
  };
  view.box.addEventListener("close", () => form?.close());
  const inputs = listInputs(takes, references).catch(() => []); // The take's own files are still used.
  view.load(title(take), `take=${encodeURIComponent(take.id)}`, async (response) => {
    form = new TakeForm({ take: take.id }, response, {
      inputs: await inputs,
      fail: (message) => view.fail(message),
      changed: update,
      variations: true,
    });
    for (const picker of form.pickers) picker.show(picker.own);
    const prompt = form.prompts[0]?.input,
      { batch, format } = form;
    if (prompt) prompt.value = drafts.get(draftKey)?.prompt ?? prompt.value;
    prompt?.addEventListener("input", () => drafts.set(draftKey, { prompt: prompt.value }));
    update();
    return el(
      "div.stack",
      { "data-new-take": "variations", oninput: update, onchange: update },
      settingsGrid(form.prompts),
      form.files.map((picker) => picker.node),
      el("div.settings", batch.varyLabel, batch.countLabel),
      batch.values,
      moreSettings(
        settingsGrid([...format.nodes.map((node) => ({ node })), ...form.main]),
        form.moreFiles.map((picker) => picker.node),
        settingsGrid(form.more),
      ),
    );
  });
}

/**
 * @param {any[]} drafts Takes of one shot, which get the same changes.
 * @param {() => unknown} queued
 */
export function queueOvernight(drafts, queued) {
  let takes = drafts,
    controls = [];
  const view = new FormDialog("Overnight render", async () => {
    // A number starts empty, because other drafts may differ from the first.
    const values = controls
      .filter((control) => (isNumber(control.field) ? control.input.value : control.value() !== control.field.value))
      .map(valueOfControl);
    const refused = new Map();
    for (const take of takes)
      await queueJobs({ take: take.id, values, count: 1, overnight: true }).then(queued, (error) => refused.set(take, error.message));
    if (!refused.size) return "Added to overnight renders.";
    takes = [...refused.keys()];
    throw new Error(`Couldn't add ${takes.map(called).join(", ")}. ${refused.get(takes[0])}`);
  });
  const [first] = takes,
    heading = takes.length > 1 ? `${shotOf(first)} · ${count(takes.length, "take")}` : title(first);
  view.load(heading, `take=${encodeURIComponent(first.id)}&overnight=1`, (form) => {
    const control = (/** @type {Field} */ field) => {
      // named as on the Overnight page
      const role = field.label.toLowerCase().replaceAll(" ", "_");
      return settingControl({ ...field, role, label: setting(role) }, { named: true, placeholder: `${field.value} (same as draft)` });
    };
    const main = form.fields.map(control),
      others = form.others.map(control),
      { gpu_ms: ms } = form.estimate;
    controls = [...main, ...others];
    view.yes.textContent = "Add to overnight renders";
    view.estimate.replaceChildren(ms ? el("span", `The draft took ${about(ms / 1000)}.`) : "");
    return el(
      "div.stack",
      { "data-new-take": "overnight" },
      el(
        "p",
        "Choose the settings to change for the final render. The seed, prompt and other settings stay the same. With most models, changing the size also changes the composition.",
      ),
      settingsGrid(main),
      first.steps > 0 &&
        !controls.some(({ field }) => field.role === "steps") &&
        el("p.quiet", `This workflow always uses ${first.steps} steps, so it has no Steps setting.`),
      moreSettings(settingsGrid(others)),
    );
  });
}
