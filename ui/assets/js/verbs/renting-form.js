// The fields of Plan the course and of Budget and GPUs, and the server's advice as they are filled in.
import { showHourly, showMoney, showSums } from "../costs.js";
import { el } from "../dom.js";
import { post } from "../feed.js";
import { button } from "../parts/button.js";
import { fold } from "../parts/dialog.js";
import { table } from "../parts/table.js";
import { takeTime } from "../views/template-speed.js";
import { browserZone } from "../zone.js";
import { dayFields, machinesField } from "./class-days.js";
import { courseEstimate } from "./course-estimate.js";
import { field, readFields } from "./form.js";

/** @typedef {API.FormsRatedOffer} Offer */
/** @typedef {API.FormsRentingPreview} Preview */
/** @typedef {import("../costs.js").DisplayRate} DisplayRate */
/** @typedef {import("./form.js").Fields} Fields */

const kinds = { machines: "Machines", containers: "Containers" };

export const spotLabel = "Spot (cheaper, but Verda can reclaim it during a job)";

/** @type {(fields: Fields) => Promise<Preview | null>} Asks for advice on the renting settings with some edits. Null if there is none. */
export async function previewRenting(fields) {
  const form = "date" in fields ? "course" : "spending";
  const [why, preview] = await post({ form, zone: browserZone, fields: { rent: "true", ...fields } }, "api/renting/preview");
  return why ? null : preview;
}

/** @type {(offer: Offer) => string} */
const gpuName = (offer) => `${offer.gpus} × ${offer.gpu}`;

/** @type {(offer: Offer, spot: boolean) => { price: API.JobsPrice, here: string[], elsewhere: string[] }} */
export const termsOf = (offer, spot) =>
  spot
    ? { price: offer.spot_price, here: offer.spot_stock ?? [], elsewhere: offer.spot_stock_elsewhere ?? [] }
    : { price: offer.price, here: offer.stock ?? [], elsewhere: offer.stock_elsewhere ?? [] };

/** @type {(offer: Offer, spot: boolean) => string} Says where else a type is in stock, or "" if it can be rented as chosen. */
function shortage(offer, spot) {
  const { here, elsewhere } = termsOf(offer, spot),
    other = termsOf(offer, !spot),
    otherwise = [...other.here, ...other.elsewhere];
  if (here.length) return "";
  if (elsewhere.length) return `Only elsewhere: ${elsewhere.join(", ")}`;
  return otherwise.length ? `Only ${spot ? "on demand" : "as spot"}: ${otherwise.join(", ")}` : "Sold out everywhere";
}

/** @type {(offer: Offer) => string} */
const obstacle = (offer) => (offer.too_small ? "Probably unsuitable" : offer.over_price ? "Above your price" : "");

/** @type {(offer: Offer) => string} */
const memory = (offer) => `${offer.vram_gb} GB${offer.ram_gb ? `, ${offer.ram_gb} GB RAM` : ""}`;

/** @type {(offer: Offer, spot: boolean, display: DisplayRate) => string} */
const describe = (offer, spot, display) =>
  [`${gpuName(offer)}, ${memory(offer)}`, showHourly(termsOf(offer, spot).price, display), shortage(offer, spot), obstacle(offer)]
    .filter(Boolean)
    .join(" · ");

/**
 * Lists the GPU types in a select, and keeps a value even if it is no longer offered.
 * @param {HTMLSelectElement} select Its first option is the empty choice.
 * @param {string} value
 * @param {{ offers: Offer[], display: DisplayRate }} prices
 * @param {boolean} spot
 */
export function listTypes(select, value, { offers, display }, spot) {
  const unlisted = value && !offers.some((offer) => offer.type === value);
  const options = [
    ...(unlisted ? [[value, `${value} (no longer offered)`]] : []),
    ...offers.map((offer) => [offer.type, describe(offer, spot, display)]),
  ];
  // Replacing the options would disturb a list that is open.
  if (String(options) !== String([...select.options].slice(1).map((option) => [option.value, option.text]))) {
    select.replaceChildren(select.options[0], ...options.map(([type, text]) => el("option", { value: type }, text)));
  }
  if (select.value !== value) select.value = value;
}

/** @type {(name: string, none: string) => HTMLSelectElement} */
export const typeSelect = (name, none) => el("select", { name }, el("option", { value: "" }, none));

/** @type {(note: API.RecommendNote, display: DisplayRate) => HTMLElement} */
const noteLine = ({ text, warn, cost, per_machine, outcome }, display) =>
  el(
    warn ? "span.sub.tone" : "span.sub",
    { "data-tone": warn && "hold" },
    text,
    cost?.hour > 0 && ` ${outcome ? "Each costs" : "That costs"} ${showHourly(cost, display)}.`,
    per_machine && ` That time costs about ${showSums(per_machine, display)} per machine.`,
  );

/** @type {(name: string, offers: Offer[], spot: boolean, display: DisplayRate) => HTMLElement} */
function typeTable(name, offers, spot, display) {
  /** @param {Offer} offer */
  const stock = (offer) => {
    const { here, elsewhere } = termsOf(offer, spot);
    return shortage(offer, spot) || [here.join(", "), elsewhere.length > 0 && el("span.sub", `Also ${elsewhere.join(", ")}`)];
  };
  const types = table(
    name,
    [
      { head: "GPU", cell: (/** @type {Offer} */ o) => [el("b", gpuName(o)), el("span.sub", memory(o))] },
      {
        head: "Per hour",
        cell: (/** @type {Offer} */ o) => [showMoney(termsOf(o, spot).price.hour, o.price.currency, display), el("span.sub", obstacle(o))],
      },
      { head: "Per job (estimate)", class: "large", cell: (/** @type {Offer} */ o) => (o.too_small ? "Unknown" : takeTime(o.job_millis)) },
      { head: "In stock", cell: stock },
    ],
    { key: "type" },
  );
  types.fill(offers);
  types.hidden = !offers.length;
  return types;
}

/** @type {(name: string) => HTMLElement} */
const notesFor = (name) => el("div.notes", { "data-notes": name });

/** @type {(renting: API.Plan["renting"], fields: Fields) => unknown[]} */
function advancedFields(renting, fields) {
  const shares = (renting.account ?? []).filter((item) => item.kind === "shared-volume");
  const volume = el(
    "select",
    { name: "volume" },
    el("option", { value: "" }, "None (machines download the models each time)"),
    shares.map((share) => el("option", { value: share.id }, `${share.name} (${share.location})`)),
  );
  if (fields.volume && !shares.some((share) => share.id === fields.volume))
    volume.append(el("option", { value: fields.volume }, `${fields.volume} (not found)`));
  const types = Object.keys(fields)
    .filter((name) => name.startsWith("type"))
    .map((_, i) => `type${i + 1}`);
  return [
    el(
      "div.main-fields",
      mainField("Number of machines", "max", { inputmode: "numeric" }),
      mainField("Highest price per machine", "price", { placeholder: "None" }),
    ),
    ["max", "price"].map(notesFor),
    columns(
      types.map((name, i) => el("label", i ? `Fallback GPU type ${i}` : "GPU type", typeSelect(name, i ? "None" : "Best within price"))),
    ),
    types.map(notesFor),
    columns(
      el(
        "label",
        "Rent as",
        el(
          "select",
          { name: "kind" },
          Object.entries(kinds).map(([value, text]) => el("option", { value }, text)),
        ),
      ),
      el("label", "Shared volume", volume),
    ),
    notesFor("kind"),
    columns(
      field("Target wait in minutes", "target", { placeholder: "Off" }),
      "machines" in fields && machinesField(),
      field("Disk size in GB", "disk", { placeholder: "Automatic" }),
      field("Verda image", "image", { placeholder: "Ubuntu with CUDA" }),
      field("Container image", "container_image", { placeholder: "Python on Debian" }),
    ),
    el(
      "span.sub",
      "While jobs would wait longer than the target, more machines are rented, up to your number. The timetable's machines stay on for the whole class.",
    ),
    el("label.inline", el("input", { type: "checkbox", name: "spot" }), spotLabel),
  ];
}

/** @type {(...fields: unknown[]) => HTMLElement} */
const columns = (...fields) => el("div.field-pair", fields);

/** @type {(label: string, name: string, attributes?: object) => HTMLElement} A large field, with its unit and a suggestion. */
const mainField = (label, name, attributes) =>
  el(
    "label",
    label,
    el("span.unit", el("input", { name, autocomplete: "off", ...attributes }), el("i")),
    el("span.sub", { "data-hint": name }),
  );

/** The form's body. Controls follow the server's suggestions and conversions until they are edited. */
export class RentingForm {
  #following = new Set(["budget", "currency", "machines", "max", "price", "target", "type1"]);
  #rateEdited = false;
  #outdated = false;
  #tried = el("div", { "data-types": "tried" });
  #others = el("div", { "data-types": "others" });
  #outcome = el("div.outcome", { role: "status" });
  #raises = el("span");
  #currency = el("span");
  #billed = el("span.sub");
  /** @type {HTMLInputElement} */
  #widen = el("input", { type: "checkbox" });
  /** @type {Promise<void> | undefined} Set while a preview is on its way. */
  settled;
  /** Set if the form is being saved with "Rehearse on it". */
  wantsRehearsal = false;

  /**
   * @param {API.Plan} account
   * @param {Fields} fields The values that the dialog will fill in.
   * @param {Preview} preview The advice with a suggested price.
   * @param {{ rent: boolean, needsDays: boolean }} options Whether to include the GPU fields, and to require a first day.
   */
  constructor({ renting, costs }, fields, preview, { rent, needsDays }) {
    this.rent = rent;
    this.costs = costs;
    this.saved = fields;
    this.running = (renting.machines ?? []).filter((row) => ["requested", "running"].includes(row.stage));
    const restricted = rent && renting.max_machines > 0 && !fields.price;
    this.#widen.checked = !restricted;
    const currency = fold(
      "Currency",
      this.#currency,
      columns(
        field("Your currency", "currency"),
        field("Billing currency", "from"),
        field("Exchange rate", "rate", { placeholder: "Such as 1.65" }),
      ),
      this.#billed,
      notesFor("rate"),
    );
    this.body = el(
      "div.renting-form",
      el("input", { type: "hidden", name: "rent" }),
      rent &&
        renting.deployment &&
        el(
          "p",
          `Renting is set to scale the container deployment ${renting.deployment}. With a price or a GPU type, it uses the settings below instead.`,
        ),
      "date" in fields && [dayFields("start", !needsDays), notesFor("date")],
      mainField(rent ? "Budget: the most you want to spend" : "Budget", "budget", { required: rent, placeholder: !rent && "None" }),
      this.#outcome,
      el(
        "p.sub",
        rent
          ? "Nothing more is rented once the budget is spent. Running jobs, storage and GPUs that you start yourself can still exceed it, and GPUs keep billing while your server is down. Tested only with a simulated Verda, so check its console after class."
          : "When the budget is spent, paid machines stop accepting jobs. You keep paying for your own until you delete them.",
      ),
      el("label.choice", { hidden: true }, el("input", { type: "checkbox", name: "confirm" }), this.#raises),
      restricted &&
        el(
          "label.choice.widen",
          this.#widen,
          "Allow other GPU types and locations, up to a price",
          !renting.deployment &&
            el(
              "small",
              `Without this, a class gets no GPU if your chosen types sell out${renting.location ? ` in ${renting.location}` : ""}.`,
            ),
        ),
      el(
        "div",
        currency,
        fold(
          "Advanced",
          rent && "Machines, price, GPU type, storage",
          rent && advancedFields(renting, fields),
          field("Count spending from", "since", { type: "date" }),
          notesFor("budget"),
          rent &&
            fold(
              "Prices and stock",
              "",
              el("b", "Tried in this order"),
              this.#tried,
              el("b", "Not tried"),
              this.#others,
              notesFor("stock"),
            ),
        ),
      ),
    );
    for (const select of this.#typeSelects()) listTypes(select, fields[select.name], preview, fields.spot === "true");
    for (const event of ["input", "change", "toggle"])
      this.body.addEventListener(event, (/** @type {Event} */ e) => this.#changed(e), { capture: true });
  }

  /** @type {(widen: boolean) => void} Call it once the dialog has filled in the saved values, so that these count as edits. */
  opened(widen) {
    this.#control("rent").value = String(this.rent);
    this.#widen.checked ||= widen;
    const first = this.#control(widen ? "price" : "date") ?? this.#control("budget");
    if (widen) first.closest("details").open = true;
    first.select();
    first.focus();
    this.#outdated = true;
  }

  /** @type {(name: string) => HTMLInputElement} */
  #control(name) {
    return this.body.querySelector(`[name=${name}]`);
  }

  /** @returns {HTMLSelectElement[]} */
  #typeSelects() {
    return [...this.body.querySelectorAll("select[name^=type]")];
  }

  /** @param {Event} event */
  #changed({ type, target }) {
    const { name, value } = /** @type {HTMLInputElement} */ (target);
    if (type === "input") this.#following.delete(name);
    this.wantsRehearsal = false;
    if (type === "input" && name === "price") this.#widen.checked = Boolean(value);
    this.#rateEdited ||= type === "input" && name === "rate";
    if (type === "input" && name === "currency" && !this.#rateEdited)
      this.#control("rate").value = value.toUpperCase() === this.saved.currency ? this.saved.rate : "";
    if (target === this.#widen) this.#following.add("price");
    this.#outdated = true;
    this.settled ??= this.#update();
  }

  /** Sends one request at a time, and only shows an answer for the current values. */
  async #update() {
    this.body.setAttribute("aria-busy", "true");
    await Promise.resolve(); // The dialog fills in all of its controls first.
    while (this.#outdated) {
      this.#outdated = false;
      const edits = Object.entries(readFields(this.body)).filter(([name]) => !this.#following.has(name));
      const preview = await previewRenting({ ...Object.fromEntries(edits), suggest_price: String(this.#widen.checked) });
      if (preview && !this.#outdated) this.#show(preview);
    }
    this.settled = undefined;
    this.body.removeAttribute("aria-busy");
  }

  /** @param {Preview} preview */
  #show(preview) {
    const { fields, display, currency, ceiling, raises, suggested = {} } = preview;
    for (const name of this.#following) {
      const control = this.#control(name);
      if (!control || !(name in fields) || control.value === fields[name]) continue;
      control.value = fields[name];
      if (control.matches("input:focus")) control.select(); // Typing replaces the suggestion.
    }
    const { used, budget, until } = this.costs;
    const spent = used >= 1e6 ? ` and the ${showMoney(used, budget.currency, display)} spent so far` : "";
    const details = {
      budget: [
        currency,
        `For ${until || this.#control("date")?.value ? "the whole course" : "one day"}, including storage until it ends${spent}. This isn't your Verda balance.`,
      ],
      max: ["at most", ""],
      price: [
        `${currency} an hour`,
        ceiling?.hour > 0 && `Up to ${showMoney(ceiling.hour, ceiling.currency, display)} for all, plus storage`,
      ],
    };
    for (const hint of this.body.querySelectorAll("[data-hint]")) {
      const name = hint.dataset.hint,
        [unit, fact] = details[name];
      this.#control(name).nextSibling.textContent = unit;
      const isCeiling = name === "max" && this.#control("target").value; // Each class then gets what it needs.
      hint.replaceChildren(suggested[name] && !isCeiling ? `Suggested: ${suggested[name]}` : "", el("span.sub", fact));
    }
    this.#currency.textContent = display.rate ? `1 ${display.from} = ${display.rate / 1e6} ${currency}` : currency;
    const billed = display.rate && preview.budget ? ` Your budget is then ${showSums(preview.budget, undefined)}.` : "";
    this.#billed.textContent = `The rate is the value of 1 ${this.#control("from").value} in your currency.${billed}`;
    const question = raises ? `At this exchange rate, raise ${raises}` : "";
    if (question !== this.#raises.textContent) this.#control("confirm").checked = false;
    this.#raises.textContent = question;
    this.#raises.parentElement.hidden = !raises;
    if (preview.notes.rate) this.#control("rate").closest("details").open = true;
    if (this.rent) this.#showGPUs(preview);
    this.#showNotes(preview);
  }

  /** @param {Preview} preview */
  #showGPUs({ offers, display, notes, kinds: expected }) {
    const spot = this.#control("spot").checked,
      containers = this.#control("kind").value === "containers";
    for (const name of ["disk", "image"]) this.#control(name).parentElement.hidden = containers;
    this.#control("container_image").parentElement.hidden = !containers;
    let needsFallback = true;
    for (const select of this.#typeSelects()) {
      listTypes(select, select.value, { offers, display }, spot);
      select.parentElement.hidden = !needsFallback && !select.value;
      needsFallback = Boolean(select.value);
    }
    const prices = Object.entries(kinds)
      .filter(([kind]) => expected?.[kind])
      .map(([kind, label]) => `${label}: ${showHourly(termsOf(expected[kind], spot).price, display)} for ${gpuName(expected[kind])}.`);
    notes.kind = [{ text: prices.join(" ") }, ...(notes.kind ?? [])];
    if (this.running.some((row) => Boolean(row.container) !== containers)) {
      const text = `This applies to new rentals. Running ${containers ? "machines" : "containers"} are kept until they are no longer needed, or you release them.`;
      notes.kind.push({ text, warn: true });
    }
    const others = offers.filter((offer) => !offer.position);
    this.#tried.replaceChildren(typeTable("GPU types that are tried", inOrder(offers), spot, display));
    this.#others.replaceChildren(typeTable("Other GPU types", others, spot, display));
  }

  /** @param {Preview} preview Each note is shown once. A warning goes to the top, unless its field is in an open section. */
  #showNotes({ notes, display, course, days = [] }) {
    const top = [],
      seen = new Set();
    for (const box of [...this.body.querySelectorAll("[data-notes]")].reverse()) {
      const fresh = (notes[box.dataset.notes] ?? []).filter(({ text }) => !seen.has(text) && seen.add(text));
      const besideField = this.#control(box.dataset.notes)?.closest("details")?.open;
      top.unshift(...fresh.filter((note) => (note.outcome && !course) || (note.warn && !besideField)));
      box.replaceChildren(...fresh.filter((note) => !top.includes(note)).map((note) => noteLine(note, display)));
    }
    const rehearse = () => {
      this.wantsRehearsal = true;
      this.body.closest("dialog").querySelector("[data-yes]").click();
    };
    const lines = [
      course && courseEstimate(course),
      course?.unrehearsed && el("div.line", button("Rehearse on it", { press: rehearse })),
      this.#control("date") && !course && !days.length && !notes.date && el("span.sub", "Enter your days to see the cost and the wait."),
      ...top.sort((a, b) => Number(!a.warn) - Number(!b.warn)).map((note) => noteLine(note, display)),
      days.length > 0 && el("span.sub", days.join(" ")),
    ];
    this.#outcome.dataset.tone =
      course?.short || course?.balance_low || (notes.rate && !course) || top.some((note) => note.warn) ? "hold" : "go";
    this.#outcome.replaceChildren(...lines.filter(Boolean));
  }
}

/** @type {(offers: Offer[]) => Offer[]} The types that the settings allow, in the order they are tried. */
export const inOrder = (offers) => offers.filter((offer) => offer.position).sort((a, b) => a.position - b.position);
