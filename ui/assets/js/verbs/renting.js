// Renting GPU machines at Verda: the settings, and renting, adopting and releasing one machine.
import { showHourly, showMoney, showSums } from "../costs.js";
import { el } from "../dom.js";
import { post } from "../feed.js";
import { button } from "../parts/button.js";
import { copyable } from "../parts/dialog.js";
import { table } from "../parts/table.js";
import { toast } from "../parts/toast.js";
import { order, plan } from "../plan.js";
import { clock } from "../words.js";
import { ask, can, operation } from "./do.js";
import { field, formDialog, openDialog, reportSaved, submit } from "./form.js";

/** @typedef {API.JobsPrice} Price */
/** @typedef {API.FormsRatedOffer} Offer */
/** @typedef {API.RecommendNote} Note */
/** @typedef {API.FormsRentingPreview} Preview */
/** @typedef {"" | "renting/refresh" | "rent-check/estimate"} Enquiry */
/** @typedef {import("../costs.js").DisplayRate} DisplayRate */

/** @type {(verb: Enquiry) => Promise<API.Plan | null>} Gives an order that changes nothing, so it needs no confirmation message. */
export const enquire = (verb) => ask({ verb }, "api/plan");

/** @type {() => Promise<API.Plan | null>} Reads the Verda account and returns the plan, or null after showing why it failed. */
const refresh = () => enquire("renting/refresh");

/** @type {(offer: Offer) => string} */
const gpuName = (offer) => `${offer.gpus} × ${offer.gpu}`;

/** @type {(offer: Offer, spot: boolean) => boolean} */
const inStock = (offer, spot) => Boolean((spot ? offer.spot_stock : offer.stock)?.length);

/** @type {(offer: Offer, spot: boolean, display: DisplayRate) => string} */
const describe = (offer, spot, display) =>
  `${gpuName(offer)}, ${offer.vram_gb} GB: ${showHourly(spot ? offer.spot_price : offer.price, display)}${inStock(offer, spot) ? "" : " (sold out)"}${offer.recommended ? " (recommended)" : ""}${offer.too_small ? " (probably too small)" : ""}`;

/** @type {(fields: Record<string, string>) => Promise<Preview | null>} Asks for advice on the renting settings with some edits. Null if there is none. */
export async function previewRenting(fields) {
  const [why, preview] = await post({ fields }, "api/renting/preview");
  return why ? null : preview;
}

/** @type {(note: Note, display: DisplayRate) => HTMLElement} */
const noteLine = ({ text, warn, cost }, display) =>
  el(
    warn ? "span.sub.tone" : "span.sub",
    { "data-tone": warn && "hold" },
    text,
    cost?.hour > 0 && ` That costs ${showHourly(cost, display)}.`,
  );

/** @type {() => HTMLElement} */
const hoursField = () => field("Minimum rental time (hours)", "hours", { value: "1", required: true });

const spotLabel = "Spot (cheaper, but Verda can reclaim it during a job)";

/**
 * Lists the GPU types in a select, and keeps a value even if it is no longer offered.
 * @param {HTMLSelectElement} select Its first option is the empty choice.
 * @param {string} value
 * @param {{ offers: Offer[], display: DisplayRate }} prices
 * @param {boolean} spot
 */
function listTypes(select, value, { offers, display }, spot) {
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
const typeSelect = (name, none) => el("select", { name }, el("option", { value: "" }, none));

/** @type {(account: API.Plan) => { offers: Offer[], display: DisplayRate }} */
const pricesOf = (account) => ({ offers: account.renting.offers ?? [], display: account.costs.display });

/** Lists the GPU types with their prices and stock. */
export const showTypes = can(async () => {
  const account = await refresh();
  if (!account) return;
  /** @type {(price: Price, stock: string[] | null) => unknown[]} */
  const cell = (price, stock) => [
    showMoney(price.hour, price.currency, account.costs.display),
    el("span.sub", stock?.join(", ") || "Sold out"),
  ];
  const types = table(
    "GPU types",
    [
      { head: "GPU", cell: (/** @type {Offer} */ o) => [el("b", gpuName(o)), el("span.sub", `${o.vram_gb} GB · ${o.type}`)] },
      { head: "Per hour", cell: (/** @type {Offer} */ o) => cell(o.price, o.stock) },
      { head: "Per hour (spot)", cell: (/** @type {Offer} */ o) => cell(o.spot_price, o.spot_stock) },
    ],
    { key: "type" },
  );
  types.fill(account.renting.offers ?? []);
  const { location } = account.renting;
  openDialog({
    title: "GPU types at Verda",
    wide: true,
    body: [location && el("p.quiet", `Showing availability in ${location} only, because your shared volume is there.`), types],
  });
});

/** Turns renting on, or changes its settings. */
export const rentingSettings = can(async () => {
  const account = await refresh();
  if (!account) return;
  const was = account.renting,
    { budget } = account.costs;
  const currency = Object.keys(was.balance ?? {})[0] ?? (budget.currency || "EUR");
  /** @type {(values: import("./form.js").Values) => unknown} */
  const body = ({ fields }) => {
    const spot = el("input", { type: "checkbox", name: "spot" });
    const choices = Object.keys(fields)
      .filter((name) => name.startsWith("type"))
      .map((_, i) => typeSelect(`type${i + 1}`, i ? "None" : "Choose a type"));
    for (const select of choices) listTypes(select, fields[select.name], pricesOf(account), fields.spot === "true");
    choices[0].required = !was.deployment;
    const shares = (was.account ?? []).filter((item) => item.kind === "shared-volume");
    const volume = el(
      "select",
      { name: "volume" },
      el("option", { value: "" }, "None (each machine downloads its own models)"),
      shares.map((share) => el("option", { value: share.id }, `${share.name} (${share.location})`)),
    );
    if (fields.volume && !shares.some((share) => share.id === fields.volume))
      volume.append(el("option", { value: fields.volume }, `${fields.volume} (not found)`));
    const amount = el("input", { name: "budget", type: "text", autocomplete: "off", required: true, autofocus: true }),
      converted = el("span.sub");
    const entered = budget.entered_currency || budget.currency || currency;
    const rate = field(`Exchange rate (the value of 1 ${currency} in your budget's currency)`, "rate", {
      placeholder: "For example, 1.65",
    });
    const max = el("input", { name: "max", type: "number", min: 1, required: true }),
      ceiling = el("span.sub");
    const notes = Object.fromEntries(
      ["rate", "max", ...choices.map((select) => select.name)].map((name) => [name, el("div.notes", { "data-notes": name })]),
    );
    /** @type {Set<HTMLInputElement | HTMLSelectElement>} Controls that follow the server's recommendation until they are edited. */
    const following = new Set([choices[0], max]);
    /** @param {Preview} preview */
    const show = (preview) => {
      const { offers, display } = preview;
      if (following.has(max)) max.value = preview.fields.max;
      for (const select of choices)
        listTypes(select, following.has(select) ? preview.fields[select.name] : select.value, preview, spot.checked);
      for (const [name, box] of Object.entries(notes))
        box.replaceChildren(...(preview.notes[name] ?? []).map((note) => noteLine(note, display)));
      converted.textContent =
        preview.budget && display.rate && display.from === currency
          ? showSums(preview.budget, display)
          : "To use another currency, type it after the amount, such as 300 AUD.";
      const chosen = offers.filter((offer) => choices.some((select) => select.value === offer.type));
      const hour = Number(max.value) * Math.max(0, ...chosen.map((offer) => (spot.checked ? offer.spot_price : offer.price).hour));
      ceiling.textContent =
        hour > 0 ? `At the maximum, machines cost up to ${showHourly({ hour, currency }, display)} at today's prices, plus storage.` : "";
    };
    const watched = [amount, rate.querySelector("input"), max, volume, spot, ...choices];
    let asking = false,
      outdated = false;
    // One request at a time, and only an answer for the current values is shown.
    const update = async () => {
      rate.hidden = entered === currency && /^[\d., ]*$/.test(amount.value);
      outdated = true;
      if (asking) return;
      asking = true;
      await Promise.resolve(); // The dialog fills in all of its controls first.
      while (outdated) {
        outdated = false;
        const edits = watched
          .filter((control) => !following.has(control))
          .map((control) => [control.name, control === spot ? String(spot.checked) : control.value]);
        const preview = await previewRenting(Object.fromEntries(edits));
        if (preview && !outdated) show(preview);
      }
      asking = false;
    };
    for (const control of watched) {
      control.addEventListener("input", () => following.delete(control));
      for (const event of ["input", "change"]) control.addEventListener(event, update);
    }
    const target = field("Target wait in minutes (optional)", "target", { placeholder: "Off" });
    target.append(
      el(
        "span.sub",
        "The timetable's machines stay on for the whole class. While jobs would wait longer than this, more are rented, up to the maximum, and released when it's quiet.",
      ),
    );
    const [first, ...fallbacks] = choices.map((select, i) => [
      el("label", ["GPU type", "Fallback GPU type (optional)"][i] ?? "Next fallback GPU type (optional)", select),
      notes[select.name],
    ]);
    return [
      el("p", "Machines are rented automatically for scheduled classes, queued jobs and overnight renders, and deleted afterwards."),
      el(
        "p.quiet",
        "Renting has only been tested with a simulated Verda service. After your first class, check in the Verda console that the machines were deleted. ",
        "While your server is down, machines keep billing unless you delete them there.",
      ),
      was.deployment &&
        el(
          "p",
          `Renting is currently set to scale the container deployment ${was.deployment}. Choose a GPU type to rent machines instead.`,
        ),
      el("label", `Budget (${entered})`, amount, converted),
      rate,
      notes.rate,
      first,
      el("label", "Maximum number of machines", max, ceiling),
      notes.max,
      target,
      fallbacks,
      el("label.inline", spot, spotLabel),
      el("label", "Shared volume", volume),
      field("Disk size in GB (optional)", "disk", { placeholder: "Automatic" }),
      field("Verda image (optional)", "image", { placeholder: "Automatic (Ubuntu with CUDA)" }),
    ];
  };
  await formDialog({ form: "renting", title: was.on ? "Renting settings" : "Turn on renting", create: "Turn on", body });
});

/** Stops renting, after asking. */
export const turnOffRenting = can(() =>
  openDialog({
    title: "Turn off renting?",
    yes: "Turn off",
    danger: true,
    do: () => order("renting/off"),
    body: el(
      "p",
      "Rented machines will finish their current jobs and then be deleted. Adopted machines are kept, and billed, until the time you chose for them. Nothing will be rented for scheduled classes or overnight renders.",
    ),
  }),
);

/** Rents one machine, or shows the calls that would. */
export const rentMachine = operation("forms.rent.save", async () => {
  const account = await refresh();
  if (!account) return;
  if (!account.renting.on) return rentingSettings();
  const spot = el("input", { type: "checkbox", name: "spot", checked: account.renting.spot });
  const prices = pricesOf(account),
    { offers } = prices;
  const preferred = account.renting.types?.find((/** @type {string} */ name) =>
    offers.some((offer) => offer.type === name && inStock(offer, spot.checked)),
  );
  const type = typeSelect("type", "Choose a type");
  listTypes(type, preferred ?? "", prices, spot.checked);
  spot.addEventListener("change", () => listTypes(type, type.value, prices, spot.checked));
  type.required = true;
  const dryRun = async () => {
    const answer = await submit(box, { form: "rent", more: { dry_run: "true" } });
    if (!answer) return;
    box.addEventListener("close", () =>
      openDialog({
        title: "Dry run",
        wide: true,
        body: [
          el("p", "Nothing was rented. Renting and deleting one machine would make the following Verda API calls."),
          copyable(answer.words, "API calls", toast),
        ],
      }),
    );
    box.close();
  };
  const box = openDialog({
    title: "Rent a GPU",
    yes: "Rent",
    also: button("Dry run", { press: dryRun }),
    body: [
      el("label", "GPU type", type),
      el("label.inline", spot, spotLabel),
      hoursField(),
      el(
        "p.quiet",
        "Billing starts now. The machine is kept for the minimum time, even if idle, and then deleted when it's no longer needed.",
      ),
    ],
    do: async () => reportSaved(await submit(box, { form: "rent" })),
  });
});

/** Rents the machine that the plan offers for long waits, after asking. */
export const addGPU = operation("renting.rent", () => {
  const extra = plan?.renting?.extra;
  if (!extra) return toast("Another GPU is no longer needed.");
  return openDialog({
    title: "Add a GPU?",
    yes: "Rent",
    do: () => order("renting/rent", { name: extra.type, spot: extra.spot, until: extra.keep_until, extra: true }),
    body: [
      el(
        "p",
        `One more machine (${extra.type}) costs ${showHourly(extra.price, plan.costs.display)}, starting now. It should be ready in about ${extra.setup_minutes} min.`,
      ),
      el(
        "p",
        `It is kept until ${clock(extra.keep_until)}, and then released once it has been idle for five minutes. The end of class always releases it.`,
      ),
      ...(extra.shortfall ? [el("p", el("strong", `If this machine stays busy, ${extra.shortfall}.`))] : []),
    ],
  });
});

/** Releases a rented machine, after asking. */
export const releaseMachine = can((/** @type {{ name: string }} */ machine) =>
  openDialog({
    title: `Release ${machine.name}?`,
    yes: "Release",
    danger: true,
    do: () => order("renting/release", { name: machine.name }),
    body: [
      el(
        "p",
        "The machine will finish its current jobs and store their results. It will then be permanently deleted, along with its OS volume. The shared volume is kept.",
      ),
      el(
        "p.quiet",
        "If a GPU is still needed for a class or queued jobs, another machine will be rented. To prevent that, turn off renting.",
      ),
    ],
  }),
);

/** Lets the workshop delete an instance that it did not rent, after asking. */
export const adoptMachine = can((/** @type {{ name: string }} */ instance) => {
  openDialog({
    title: `Adopt ${instance.name}?`,
    yes: "Adopt",
    danger: true,
    body: [
      el(
        "p",
        "This instance is kept for the time you choose, unless the budget runs out. After that, it will be permanently deleted with everything on its OS volume once it's no longer needed. Other volumes are kept.",
      ),
      hoursField(),
    ],
    do: async (/** @type {HTMLElement} */ box) => reportSaved(await submit(box, { form: "adopt", target: instance.name })),
  });
});
