// The dialog that queues a new take, variations, the next shot or an overnight render.
import { setting } from "./differ.js";
import { $, button, dialog, el, icon, link, toast } from "./dom.js";
import { get, post } from "./gate.js";
import { InputPicker, isFileKind, listInputs } from "./input-picker.js";
import { BatchControl, isNumber, isSeed, settingControl } from "./new-take-fields.js";
import { FormatControl } from "./new-take-format.js";
import { called, shotOf, title } from "./player.js";
import { about, clock, count, upper } from "./words.js";

/** @typedef {import("./new-take-fields.js").Field} Field */
/** @typedef {{file: string, title: string, thumbnail?: string, makes: string, purpose?: string, gpu_ms?: number, inputs?: string[], declined?: string}} Template */

/**
 * @typedef {object} Options
 * @property {string} [template] A template's file name.
 * @property {any} [take] The take to start from, or its ID.
 * @property {any[]} [takes] For overnight renders: several takes of a shot, which get the same changes.
 * @property {{kind: string, value: string, label: string, thumbnail?: string}} [input] A file for the first field of its kind.
 * @property {"new" | "variations" | "overnight"} [mode]
 * @property {() => unknown} [queued] Called when something was queued.
 */

/**
 * Opens the dialog. Without a template, take or input, it begins with the templates.
 * @param {Options} [options]
 */
export function newTake(options = {}) {
  new NewTake(options).start();
}

/** @type {() => HTMLElement} */
export const newTakeButton = () => button("New take", { icon: "plus", look: "main", acts: true, press: () => newTake() });

/**
 * Draws templates to choose from.
 * @param {Template[]} templates
 * @param {(template: Template) => void} choose
 * @returns {HTMLElement}
 */
export const templateTiles = (templates, choose) => el("div.tiles.templates", templates.map((template) => {
  const { thumbnail, makes, purpose, gpu_ms: ms, declined } = template;
  const placeholder = el("span.plain", icon({ video: "film", audio: "sound" }[makes] ?? "picture"));
  const image = thumbnail && el("img", { src: thumbnail, alt: "", onerror: () => image.replaceWith(placeholder) });
  const time = declined ? "Runs in ComfyUI only" : ms > 0 && `${upper(about(ms / 1000))} per take`;
  return el("button", { type: "button", "data-template": template.file, onclick: () => choose(template) },
    el("div.still", image || placeholder), el("b", purpose || template.title), purpose && el("span.small", template.title), time && el("span.quiet.small", time));
}));

/** @type {() => string} */
const requestID = () => crypto.getRandomValues(new Uint32Array(4)).join("-");

/** @type {(error: any, seeded: boolean) => string} The message of an error, without advice to use new seeds if there are none. */
const repeatWarning = ({ message, said }, seeded) => (said?.repeats && !seeded ? `These settings would only repeat ${said.repeats.label}.` : message);

/**
 * Runs a take again. If it would be a copy, or can't be one, it asks first.
 * @param {any} take
 * @param {{anyway?: boolean, allow_repeat?: boolean}} [confirmed]
 * @returns {Promise<boolean>} False if the request failed.
 */
export async function runAgain(take, confirmed = {}) {
  try {
    await post(`takes/${encodeURIComponent(take.id)}/again`, { allow_repeat: false, ...confirmed });
    toast("Job queued with the same settings.");
  } catch (error) {
    const { changed, repeats } = error.said ?? {};
    if (repeats) await offerNewSeeds(take, error, () => runAgain(take, { ...confirmed, allow_repeat: true }));
    else if (changed) {
      const body = el("ul.stack", changed.map((/** @type {string} */ text) => el("li", text)));
      dialog({ title: error.message, body, yes: "Run anyway", do: () => runAgain(take, { ...confirmed, anyway: true }) });
    } else {
      toast(error.message, null, "bad");
      return false;
    }
  }
  return true;
}

/**
 * @param {any} take
 * @param {any} refusal
 * @param {() => unknown} queueAnyway
 */
async function offerNewSeeds(take, refusal, queueAnyway) {
  const { seeded } = await get(`new?take=${encodeURIComponent(take.id)}`).catch(() => ({ seeded: true }));
  const warning = { title: "You already have this take", body: el("p", repeatWarning(refusal, seeded)) };
  if (!seeded) {
    dialog({ ...warning, yes: "Queue anyway", do: queueAnyway });
    return;
  }
  const body = { take: take.id, count: 1, new_seeds: true, request: requestID() };
  const box = dialog({
    ...warning, yes: "New seeds",
    also: [button("Queue anyway", { press: () => {
      box.close();
      queueAnyway();
    } })],
    do: () => post("new", body).then(() => toast("Job queued with new seeds."), (error) => {
      toast(error.message, null, "bad");
      return false;
    }),
  });
}

class NewTake {
  /** @type {(import("./new-take-fields.js").Control | InputPicker)[]} */
  #controls = [];
  /** @type {Map<string, string>} Request IDs by content, so that a request that is sent again queues nothing twice. */
  #requests = new Map();
  #view = 0; // changes with the content, so that a late response is ignored
  #edited = false;
  #busy = false;
  /** @type {any} The response to GET new. */
  form;
  /** @type {{template: string} | {take: string}} */
  source;
  /** @type {FormatControl | undefined} */
  format;
  /** @type {InputPicker | undefined} */
  startImage;
  /** @type {HTMLInputElement | undefined} */
  shotName;
  /** @type {HTMLSelectElement | undefined} */
  shotChoice;

  /** @param {Options} options */
  constructor(options) {
    this.options = options;
    this.mode = options.mode ?? "new";
    this.content = el("div.stack", el("p.quiet", "Loading…"));
    this.estimate = el("p.estimate", { role: "status" });
    this.box = dialog({
      title: { new: options.input ? "Next shot" : "New take", variations: "Variations", overnight: "Overnight render" }[this.mode],
      body: this.content, also: [this.estimate], yes: "Queue", do: () => {
        this.#submit();
        return false;
      },
    });
    this.box.classList.add("new-take");
    this.yes = Object.assign($("[data-yes]", this.box), { hidden: true });
    this.trouble = $(".trouble", this.box);
    // Neither a stray click on the backdrop nor the second half of a double click closes it.
    this.box.addEventListener("mousedown", (e) => e.target === this.box && (this.#edited || e.detail > 1) && e.stopImmediatePropagation(), true);
    this.box.addEventListener("keydown", (e) => e.key === "Enter" && (e.ctrlKey || e.metaKey) && this.yes.click());
    this.box.addEventListener("close", () => this.#pickers().forEach((picker) => picker.cancel()));
  }

  async start() {
    const { template, take, takes, input } = this.options;
    this.library = get("takes").then(async (list) => ({ takes: list.takes, inputs: await listInputs(list.takes) }));
    this.library.catch(() => {}); // it is reported with the form
    await this.#attempt(async () => {
      if (take || takes) {
        this.takes = takes ?? [typeof take === "string" ? await get(`takes/${encodeURIComponent(take)}`) : take];
        return this.#showForm({ take: this.takes[0].id });
      }
      const { templates } = await get("new/templates");
      this.templates = templates.filter((/** @type {Template} */ t) => !input || t.inputs?.includes(input.kind));
      const usable = this.templates.filter((/** @type {Template} */ t) => !t.declined);
      const file = template ?? (input && (usable.find((/** @type {Template} */ t) => t.makes === "video") ?? usable[0])?.file);
      return file ? this.#showForm({ template: file }) : this.#showTemplates();
    });
  }

  /** @param {() => Promise<unknown>} load */
  async #attempt(load) {
    try {
      await load();
    } catch (error) {
      this.#replace(el("div.line", button("Try again", { icon: "retry", press: () => this.start() })));
      this.#fail(error.message);
    }
  }

  /** @param {...any} children */
  #replace(...children) {
    this.#view++;
    this.content.replaceChildren(...children.flat().filter(Boolean));
    this.trouble.hidden = this.yes.hidden = true;
    this.estimate.replaceChildren();
    this.box.removeAttribute("data-wide");
  }

  /**
   * @param {string} message
   * @param {...HTMLElement} actions
   */
  #fail(message, ...actions) {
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

  #pickers() {
    return this.#controls.filter((control) => control instanceof InputPicker);
  }

  /** @returns {any[]} */
  #seeds() {
    return this.#controls.filter(({ field }) => isSeed(field));
  }

  #hasTypedSeed() {
    return this.#seeds().some(({ input }) => input.value);
  }

  #showTemplates() {
    const { input } = this.options;
    if (!this.templates.length) {
      this.#replace(el("p", `${input ? `No template takes ${input.kind} input yet` : "There are no templates yet"}. Ask your instructor to add one, or build your own workflow.`),
        el("div.line", link("Open ComfyUI", "../", { icon: "out" })));
      return;
    }
    this.#replace(el("p.quiet", "Choose a template."), templateTiles(this.templates, ({ file }) => this.#attempt(() => this.#showForm({ template: file }))));
    this.box.toggleAttribute("data-wide", this.templates.length > 3);
    $("button", this.content).focus();
  }

  /** @param {{template: string} | {take: string}} source */
  async #showForm(source) {
    const view = ++this.#view, overnight = this.mode === "overnight";
    const [form, library] = await Promise.all([get(`new?${new URLSearchParams(source)}${overnight ? "&overnight=1" : ""}`), this.library]);
    if (view !== this.#view) return;
    const name = this.takes?.length > 1 ? `${shotOf(this.takes[0])} · ${count(this.takes.length, "take")}` : this.takes ? title(this.takes[0]) : form.title;
    const heading = el("div.line", el("h2.grow", name), this.templates?.length > 1 && button("Change template", { look: "plain", press: () => this.#showTemplates() }));
    if (form.declined) {
      this.#replace(heading, el("p", form.declined), el("div.line", link("Open in ComfyUI", form.open, { icon: "out", look: "main" })));
      $("a", this.content).focus();
      return;
    }
    const previous = this.#controls;
    for (const picker of this.#pickers()) picker.cancel();
    Object.assign(this, { source, form });
    const onchange = () => {
      this.#edited = true;
      this.#summarise();
    };
    const body = el("div.stack", { "data-new-take": this.mode, oninput: onchange, onchange }, overnight ? this.#overnightFields() : this.#fields(library));
    this.#fill(previous, library.inputs);
    this.#replace(heading, body);
    this.#summarise();
    this.yes.hidden = false;
    const first = $("textarea[name=prompt]", body) ?? (overnight ? $("input, select", body) : this.yes);
    first?.focus();
    if (first?.name !== "prompt") return;
    const isExample = !this.takes && first.value === first.defaultValue; // typing replaces it
    first.setSelectionRange(isExample ? 0 : first.value.length, first.value.length);
  }

  /**
   * @param {Field[]} fields
   * @param {boolean} [named]
   * @returns {HTMLElement | false}
   */
  #settings(fields, named = false) {
    return this.#grid(this.#settingControls(fields, named).map((control) => control.node));
  }

  /** @param {HTMLElement[]} nodes */
  #grid(nodes) {
    return nodes.length > 0 && el("div.settings", nodes);
  }

  /**
   * @param {Field[]} fields
   * @param {boolean} [named]
   */
  #settingControls(fields, named = false) {
    const placeholder = (/** @type {Field} */ field) => {
      if (this.mode === "overnight") return `${field.value} (same as draft)`;
      return isSeed(field) ? "Random" : undefined;
    };
    const controls = fields.map((field) => settingControl(field, { named, placeholder: placeholder(field) }));
    this.#controls.push(...controls);
    return controls;
  }

  /** @param {...any} children */
  #more(...children) {
    return children.flat().some(Boolean) && el("details", el("summary", "More settings"), el("div.stack", children));
  }

  #overnightFields() {
    const named = (/** @type {Field} */ field) => { // as on the Overnight page
      const role = field.label.toLowerCase().replaceAll(" ", "_");
      return { ...field, role, label: setting(role) };
    };
    const fields = this.form.fields.map(named), others = this.form.others.map(named), [{ steps }] = this.takes;
    const fixedSteps = steps > 0 && ![...fields, ...others].some((field) => field.role === "steps");
    this.#controls = [];
    return [
      el("p", "Choose the settings to change for the final render. The seed, prompt and other settings stay the same. With most models, changing the size also changes the composition."),
      this.#settings(fields, true),
      fixedSteps && el("p.quiet", `This workflow always uses ${steps} steps, so it has no Steps setting.`),
      this.#more(this.#settings(others, true)),
    ];
  }

  /** @param {{takes: any[], inputs: import("./input-picker.js").Input[]}} library */
  #fields({ takes, inputs }) {
    const variations = this.mode === "variations";
    const editable = (/** @type {Field[]} */ list) => list.filter((field) => field.kind !== "other" && !(variations && isSeed(field)));
    const fields = editable(this.form.fields), others = editable(this.form.others);
    const listed = others.filter((field) => field.listed).sort((a, b) => a.listed - b.listed).map((field) => ({ ...field, label: field.listed_label }));
    const isSetting = (/** @type {Field} */ field) => !isFileKind(field.kind);
    const pickers = (/** @type {Field[]} */ list) => list.filter((field) => isFileKind(field.kind)).map((field) => {
      const picker = new InputPicker(field, inputs, (message) => this.#fail(message));
      this.#controls.push(picker);
      return picker.node;
    });
    this.#controls = [];
    const prompts = this.#settings(fields.filter((field) => field.role === "prompt"));
    const files = pickers(fields), main = this.#settingControls(fields.filter((field) => isSetting(field) && field.role !== "prompt"));
    const format = this.format = new FormatControl(main, this.form.timing, !this.takes);
    const nodesOf = (/** @type {{node: HTMLElement}[]} */ controls) => controls.map((control) => control.node);
    const settings = this.#grid([...format.nodes, ...nodesOf(main.filter((control) => !format.replaced.includes(control)))]);
    const rest = [pickers(others), this.#grid(nodesOf([...this.#settingControls(listed.filter(isSetting)), ...format.replaced]))].flat();
    this.startImage = this.#pickers().find(({ field }) => field.role === "start_image");
    if (this.startImage) {
      this.startImage.onShape = (ratio) => {
        format.setImage(ratio);
        if (this.format === format) this.#summarise();
      };
    }
    const { seeded } = this.form;
    this.batch = variations ? new BatchControl([2, 3, 4], 4, [...fields, ...listed].filter(isSetting), seeded) : new BatchControl([1, 2, 3, 4], 1, [], seeded);
    const { countLabel, varyLabel, values } = this.batch;
    if (variations) return [prompts, files, el("div.settings", varyLabel, countLabel), values, this.#more(settings, rest)];
    return [prompts, files, settings, el("div.settings", this.#shotFields(takes), seeded && countLabel), this.#more(rest)];
  }

  /** @param {any[]} takes */
  #shotFields(takes) {
    const shots = [...Map.groupBy(takes.filter((take) => take.shot_id), (take) => take.shot_id)].map(([id, [take]]) => ({ id, title: shotOf(take) }));
    this.shotName ??= el("input", { name: "shot-name", maxlength: 100, placeholder: "Named after the prompt" });
    this.shotChoice ??= el("select", { name: "shot" }, el("option", { value: "" }, "New shot"), shots.map((shot) => el("option", { value: shot.id }, shot.title)));
    return [shots.length > 0 && el("label", "Shot", this.shotChoice), el("label.double", "Shot name", this.shotName)];
  }

  /**
   * Chooses the files, and keeps the prompt and files from the previous template.
   * @param {(import("./new-take-fields.js").Control | InputPicker)[]} previous
   * @param {import("./input-picker.js").Input[]} inputs
   */
  #fill(previous, inputs) {
    const { input } = this.options, pickers = this.#pickers();
    const prompt = previous.find(({ field }) => field.role === "prompt"), textarea = this.#controls.find(({ field }) => field.role === "prompt")?.node.querySelector("textarea");
    if (textarea && prompt && prompt.value() !== prompt.field.value) {
      textarea.value = prompt.value();
      textarea.dispatchEvent(new Event("input")); // updates its warning
    }
    const newestStill = inputs.find(({ media }) => media.kind === "picture" && media.mark !== "reject");
    for (const [kind, sameKind] of Map.groupBy(pickers, ({ field }) => field.kind)) {
      const earlier = previous.filter((control) => control instanceof InputPicker).filter(({ field }) => field.kind === kind);
      const main = sameKind.find(({ field }) => field.role === "start_image") ?? sameKind[0];
      sameKind.forEach((picker, i) => {
        const { value } = picker.field; // empty unless the participant has that file, or none is needed
        const own = value ? inputs.find((one) => one.value === value) ?? { value, label: value.replace(/ \[\w+\]$/, "") } : undefined;
        const suggested = picker === main && kind === "image" && !this.takes ? newestStill : undefined;
        picker.show(earlier[i]?.chosen ?? (picker === main && input?.kind === kind ? input : own ?? suggested));
      });
    }
  }

  /** Updates whatever depends on the form's values. */
  #summarise() {
    const { gpu_ms: ms, starts_at: startsAt, note } = this.form.estimate ?? {};
    if (this.mode === "overnight") {
      this.yes.textContent = "Add to overnight renders";
      this.estimate.replaceChildren(ms ? el("span", `The draft took ${about(ms / 1000)}.`) : "");
      return;
    }
    const { count: jobs, setting: varied } = this.batch, wait = (startsAt - Date.now()) / 1000;
    for (const { field, node } of this.#controls) node.hidden = field === varied;
    this.format.hideFor(varied);
    this.startImage?.showCrop(this.format.ratio);
    if (this.shotName) this.shotName.parentElement.hidden = this.shotName.disabled = Boolean(this.shotChoice.value);
    for (const { input, field } of this.#seeds()) input.placeholder = this.#hasTypedSeed() ? field.value : "Random";
    const costlier = this.#controls.some((control) => control.field.main && (control.field === varied || control.value() !== control.field.value));
    const gpuTime = ms ? `${upper(about(jobs * ms / 1000))} of GPU time${costlier ? " before your changes" : ""}` : "GPU time not known yet";
    const start = startsAt ? (wait < 30 ? "Starts now." : `Starts at about ${clock(startsAt)}.`) : "";
    this.estimate.replaceChildren(el("b", gpuTime), el("span", [start, note].filter(Boolean).join(" ")));
    this.yes.textContent = jobs > 1 ? `Queue ${count(jobs, "take")}` : "Queue take";
  }

  /** @param {object} [overrides] The answer to a warning about a repeat. */
  async #submit(overrides = {}) {
    if (this.#busy || this.yes.hidden) return;
    const invalid = $(":is(input, select, textarea):invalid", this.content); // an invalid number reads as "", which would mean unchanged
    if (invalid) {
      invalid.closest("details")?.setAttribute("open", "");
      invalid.reportValidity();
      return;
    }
    this.#busy = true;
    this.yes.setAttribute("aria-busy", "true");
    this.trouble.hidden = true;
    try {
      const view = this.#view, arrived = await Promise.all(this.#pickers().map((picker) => picker.ready));
      if (!arrived.every(Boolean) || view !== this.#view || !this.box.open) return;
      const message = await (this.mode === "overnight" ? this.#queueOvernight() : this.#queue(overrides));
      this.box.close();
      toast(message);
    } catch (error) {
      const answer = (/** @type {string} */ words, /** @type {object} */ choice, look) => button(words, { look, press: () => this.#submit(choice) });
      const actions = error.said?.repeats ? [this.form.seeded && answer("New seeds", { new_seeds: true }, "main"), answer("Queue anyway", { allow_repeat: true })] : [];
      this.#fail(repeatWarning(error, this.form.seeded), ...actions.filter(Boolean));
    } finally {
      this.#busy = false;
      this.yes.removeAttribute("aria-busy");
    }
  }

  /** @returns {{node: string, widget: string, value: string}[]} Those that were changed, and any number that was typed in a field that starts empty. */
  #values() {
    const startsEmpty = (/** @type {Field} */ field) => isSeed(field) || this.mode === "overnight" && isNumber(field); // other drafts may differ from the first
    const isSet = (/** @type {any} */ control) => (startsEmpty(control.field) ? control.input.value : control.value() !== control.field.value);
    return this.#controls.filter((control) => !control.node.hidden && isSet(control))
      .map((control) => ({ node: control.field.node, widget: control.field.widget, value: control.value() }));
  }

  /** @param {object} body */
  async #send(body) {
    const key = JSON.stringify(body);
    if (!this.#requests.has(key)) this.#requests.set(key, requestID());
    await post("new", { ...body, request: this.#requests.get(key) }).catch((error) => {
      if (error.status === 400 && !error.said?.jobs) this.#requests.delete(key); // the same ID would get the same refusal
      throw error;
    });
    this.options.queued?.();
  }

  /**
   * @param {{new_seeds?: boolean}} overrides
   * @returns {Promise<string>} The confirmation.
   */
  async #queue(overrides) {
    const { count: jobs } = this.batch, vary = this.batch.vary();
    if (overrides.new_seeds) for (const { input } of this.#seeds()) input.value = "";
    this.#summarise();
    const shot = this.shotName && (this.shotChoice.value ? { id: this.shotChoice.value } : { title: this.shotName.value });
    await this.#send({ ...this.source, values: this.#values(), frame_rate: this.format.frameRate, count: jobs, new_seeds: !vary && !this.#hasTypedSeed(), vary, shot, ...overrides });
    return `Queued ${count(jobs, this.mode === "variations" ? "variation" : "take")}.`;
  }

  /** @returns {Promise<string>} The confirmation. If it throws, only the takes that were refused are left to queue. */
  async #queueOvernight() {
    const values = this.#values(), refused = new Map();
    for (const take of this.takes) await this.#send({ take: take.id, values, count: 1, overnight: true }).catch((error) => refused.set(take, error.message));
    if (!refused.size) return "Added to overnight renders.";
    this.takes = [...refused.keys()];
    throw new Error(`Couldn't add ${this.takes.map(called).join(", ")}. ${refused.get(this.takes[0])}`);
  }
}
