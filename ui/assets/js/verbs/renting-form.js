// The fields of the renting form, and the server's advice as they are filled in.
import { showHourly, showMoney, showSums } from "../costs.js";
import { el } from "../dom.js";
import { post } from "../feed.js";
import { table } from "../parts/table.js";
import { takeTime } from "../views/template-speed.js";
import { field } from "./form.js";

/** @typedef {API.FormsRatedOffer} Offer */
/** @typedef {API.FormsRentingPreview} Preview */
/** @typedef {import("../costs.js").DisplayRate} DisplayRate */
/** @typedef {import("./form.js").Fields} Fields */

const kinds = { machines: "Machines", containers: "Containers" };

export const spotLabel = "Spot (cheaper, but Verda can reclaim it during a job)";

/** @type {(fields: Fields) => Promise<Preview | null>} Asks for advice on the renting settings with some edits. Null if there is none. */
export async function previewRenting(fields) {
  const [why, preview] = await post({ fields }, "api/renting/preview");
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
const noteLine = ({ text, warn, cost, per_machine }, display) =>
  el(
    warn ? "span.sub.tone" : "span.sub",
    { "data-tone": warn && "hold" },
    text,
    cost?.hour > 0 && ` That costs ${showHourly(cost, display)}.`,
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
  const target = field("Target wait in minutes (optional)", "target", { placeholder: "Off" });
  target.append(
    el(
      "span.sub",
      "The timetable's machines stay on for the whole class. While jobs would wait longer than this, more are rented, up to the maximum, and released when it's quiet.",
    ),
  );
  const types = Object.keys(fields)
    .filter((name) => name.startsWith("type"))
    .slice(1)
    .map((_, i) => [el("label", `Fallback GPU type ${i + 1} (optional)`, typeSelect(`type${i + 2}`, "None")), notesFor(`type${i + 2}`)]);
  return [
    types,
    el("label.inline", el("input", { type: "checkbox", name: "spot" }), spotLabel),
    el("label", "Shared volume", volume),
    field("Disk size in GB (optional)", "disk", { placeholder: "Automatic" }),
    field("Verda image (optional)", "image", { placeholder: "Automatic (Ubuntu with CUDA)" }),
    field("Container image (optional)", "container_image", { placeholder: "Automatic (Python on Debian)" }),
    target,
  ];
}

/** The form's body. Controls follow the server's suggestions until they are edited. */
export class RentingForm {
  #following = new Set(["budget", "max", "price", "type1"]);
  #asking = false;
  #outdated = false;
  #tried = el("div", { "data-types": "tried" });
  #others = el("div", { "data-types": "others" });
  #converted = el("span.sub");
  #comparison = el("span.sub");
  #switching = el("span.sub.tone", { "data-tone": "hold" });
  #ceiling = el("p");
  /** @type {HTMLInputElement} */
  #widen = el("input", { type: "checkbox" });

  /**
   * @param {API.Plan} account
   * @param {Fields} fields The values that the dialog will fill in.
   * @param {Preview} preview The advice with a suggested price.
   */
  constructor({ renting, costs: { budget } }, fields, preview) {
    this.currency = Object.keys(renting.balance ?? {})[0] ?? (budget.currency || "EUR");
    this.entered = budget.entered_currency || budget.currency || this.currency;
    this.running = renting.machines.filter((row) => ["requested", "running"].includes(row.stage));
    this.offeredPrice = preview.fields.price;
    const restricted = renting.max_machines > 0 && !fields.price;
    this.#widen.checked = !restricted;
    const amount = field(`Budget (${this.entered})`, "budget", { required: true, autofocus: true }),
      price = field(`Highest hourly price per machine (${this.currency})`, "price");
    amount.append(this.#converted);
    this.body = el(
      "div.renting-form",
      renting.deployment &&
        el(
          "p",
          `Renting is set to scale the container deployment ${renting.deployment}. With a price or a GPU type, it uses the settings below instead.`,
        ),
      amount,
      notesFor("budget"),
      this.#ceiling,
      field(`Exchange rate (the value of 1 ${this.currency} in your budget's currency)`, "rate", { placeholder: "For example, 1.65" }),
      notesFor("rate"),
      el(
        "label",
        "Rent as",
        el(
          "select",
          { name: "kind" },
          Object.entries(kinds).map(([value, text]) => el("option", { value }, text)),
        ),
      ),
      el("div.notes", this.#comparison, this.#switching),
      notesFor("kind"),
      el("label", "GPU type", typeSelect("type1", "Automatic, within your price")),
      notesFor("type1"),
      notesFor("stock"),
      field("Maximum number of machines", "max", { type: "number", min: 1, required: true }),
      notesFor("max"),
      restricted &&
        el(
          "label.choice",
          this.#widen,
          "Allow other GPU types and locations, up to a price",
          !renting.deployment &&
            el(
              "small",
              `Without this, a class gets no GPU if your chosen types sell out${renting.location ? ` in ${renting.location}` : ""}.`,
            ),
        ),
      el(
        "p.quiet",
        "Renting has only been tested with a simulated Verda service, so check the Verda console after your first class. ",
        "While your server is down, machines keep billing until you stop them there, and so do containers.",
      ),
      el(
        "details",
        el("summary", "Prices and stock"),
        el("div.renting-form", el("b", "Tried in this order"), this.#tried, el("b", "Not tried"), this.#others),
      ),
      el("details", el("summary", "Advanced"), el("div.renting-form", price, notesFor("price"), advancedFields(renting, fields))),
    );
    for (const select of this.#typeSelects()) listTypes(select, fields[select.name], preview, fields.spot === "true");
    this.watched = [
      ...["budget", "rate", "kind", "max", "price", "volume", "spot"].map((name) => this.#control(name)),
      ...this.#typeSelects(),
    ];
    for (const control of this.watched) {
      control.addEventListener("input", () => this.#following.delete(control.name));
      for (const event of ["input", "change"]) control.addEventListener(event, () => this.#update());
    }
    this.#widen.addEventListener("change", () => this.#setWidened(this.#widen.checked));
  }

  /** @type {(widen: boolean) => void} Call it once the dialog has filled in the saved values, so that widening counts as an edit. */
  opened(widen) {
    if (widen && !this.#widen.checked) this.#setWidened(true);
    const first = this.#control(widen ? "price" : "budget");
    if (widen) first.closest("details").open = true;
    first.focus();
    first.select();
  }

  /** @type {(name: string) => HTMLInputElement} */
  #control(name) {
    return this.body.querySelector(`[name=${name}]`);
  }

  /** @returns {HTMLSelectElement[]} */
  #typeSelects() {
    return [...this.body.querySelectorAll("select[name^=type]")];
  }

  /** @param {boolean} widened */
  #setWidened(widened) {
    this.#widen.checked = widened;
    this.#control("price").value = widened ? this.offeredPrice : "";
    if (widened) this.#control("price").closest("details").open = true;
    this.#following.add("price");
    this.#update();
  }

  /** Sends one request at a time, and only shows an answer for the current values. */
  async #update() {
    this.#control("rate").parentElement.hidden = this.entered === this.currency && /^[\d., ]*$/.test(this.#control("budget").value);
    this.#control("price").parentElement.hidden = !this.#widen.checked;
    const containers = this.#control("kind").value === "containers";
    for (const name of ["disk", "image"]) this.#control(name).parentElement.hidden = containers;
    this.#control("container_image").parentElement.hidden = !containers;
    this.#switching.textContent = this.running.some((row) => Boolean(row.container) !== containers)
      ? `This applies to new rentals. Running ${containers ? "machines" : "containers"} are kept until they are no longer needed, or you release them.`
      : "";
    this.#outdated = true;
    if (this.#asking) return;
    this.#asking = true;
    this.body.setAttribute("aria-busy", "true");
    await Promise.resolve(); // The dialog fills in all of its controls first.
    while (this.#outdated) {
      this.#outdated = false;
      const edits = this.watched.filter(({ name }) => !this.#following.has(name)).map(({ name, value }) => [name, value]);
      const spot = this.#control("spot").checked;
      const preview = await previewRenting({
        ...Object.fromEntries(edits),
        spot: String(spot),
        suggest_price: String(this.#widen.checked),
      });
      if (preview && !this.#outdated) this.#show(preview, spot);
    }
    this.#asking = false;
    this.body.removeAttribute("aria-busy");
  }

  /** @type {(preview: Preview, spot: boolean) => void} */
  #show(preview, spot) {
    const { offers, display, ceiling } = preview;
    for (const name of this.#following) {
      const control = this.#control(name);
      if (control.value !== preview.fields[name]) control.value = preview.fields[name];
    }
    for (const select of this.#typeSelects()) listTypes(select, select.value, preview, spot);
    for (const box of this.body.querySelectorAll("[data-notes]"))
      box.replaceChildren(...(preview.notes[box.dataset.notes] ?? []).map((note) => noteLine(note, display)));
    this.#converted.textContent =
      preview.budget && display.rate && display.from === this.currency
        ? showSums(preview.budget, display)
        : "To use another currency, type it after the amount, such as 300 AUD.";
    this.#comparison.textContent = Object.entries(kinds)
      .map(([kind, label]) => {
        const offer = preview.kinds?.[kind];
        return offer ? `${label}: ${showHourly(termsOf(offer, spot).price, display)} for ${gpuName(offer)}.` : "";
      })
      .join(" ");
    const basis = preview.fields.price ? " at the highest price under Advanced" : " at today's prices";
    this.#ceiling.textContent =
      ceiling?.hour > 0 ? `Together, your machines cost up to ${showHourly(ceiling, display)}${basis}, plus storage.` : "";
    const others = offers.filter((offer) => !offer.position);
    this.#tried.replaceChildren(typeTable("GPU types that are tried", inOrder(offers), spot, display));
    this.#others.replaceChildren(typeTable("Other GPU types", others, spot, display));
  }
}

/** @type {(offers: Offer[]) => Offer[]} The types that the settings allow, in the order they are tried. */
export const inOrder = (offers) => offers.filter((offer) => offer.position).sort((a, b) => a.position - b.position);
