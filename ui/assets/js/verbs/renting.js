// Renting GPU machines at Verda: the settings, and renting, adopting and releasing one machine.
import { showHourly, showMoney } from "../costs.js";
import { el } from "../dom.js";
import { button } from "../parts/button.js";
import { copyable, dialog } from "../parts/dialog.js";
import { table } from "../parts/table.js";
import { toast } from "../parts/toast.js";
import { order } from "../plan.js";
import { now } from "../store.js";
import { ask, can } from "./do.js";

/** @typedef {{ hour: number, currency?: string }} Price */
/** @typedef {{ type: string, gpu: string, gpus: number, vram_gb: number, price: Price, spot_price: Price, stock: string[] | null, spot_stock: string[] | null }} Offer */
/** @typedef {import("../costs.js").DisplayRate} DisplayRate */

/** The dialog helper has no types, and most of its options may be left out. */
const openDialog = /** @type {(options: object) => HTMLDialogElement} */ (dialog);

/** @type {(verb: string, more?: object) => Promise<any>} Gives an order that changes nothing, so it needs no confirmation message. */
const enquire = (verb, more) => ask({ verb, ...more }, "api/plan");

/** @type {() => Promise<any>} Reads the Verda account and returns the plan, or null after showing why it failed. */
const refresh = () => enquire("renting/refresh");

/** @type {(offer: Offer) => string} */
const gpuName = (offer) => `${offer.gpus} × ${offer.gpu}`;

/** @type {(offer: Offer, spot: boolean) => boolean} */
const inStock = (offer, spot) => Boolean((spot ? offer.spot_stock : offer.stock)?.length);

/** @type {(offer: Offer, spot: boolean, display: DisplayRate) => string} */
const describe = (offer, spot, display) =>
  `${gpuName(offer)}, ${offer.vram_gb} GB: ${showHourly(spot ? offer.spot_price : offer.price, display)}${inStock(offer, spot) ? "" : " (sold out)"}`;

/** @type {(value: number | null, more: object) => HTMLInputElement} */
const numberField = (value, more) => el("input", { type: "number", value, required: true, ...more });

/** @type {(box: HTMLElement) => boolean} */
const valid = (box) => [...box.querySelectorAll("input, select")].every((field) => /** @type {HTMLInputElement} */ (field).reportValidity());

/** @type {(hours: HTMLInputElement) => number} */
const keepUntil = (hours) => Math.round(now() + Number(hours.value) * 3_600_000);

/** @type {() => HTMLInputElement} */
const hoursField = () => numberField(1, { min: 0.25, max: 24, step: 0.25 });

const spotLabel = "Spot (cheaper, but Verda can reclaim it during a job)";

/**
 * A list of GPU types whose prices follow the spot checkbox.
 * @param {any} account The plan.
 * @param {HTMLInputElement} spot
 * @param {string | undefined} chosen
 * @param {string} none The text of the empty choice.
 * @returns {HTMLSelectElement}
 */
function typeSelect(account, spot, chosen, none) {
  /** @type {Offer[]} */
  const offers = account.renting.offers ?? [];
  const select = el("select");
  /** @type {(value: string) => void} */
  const draw = (value) => {
    const unlisted = value && !offers.some((offer) => offer.type === value);
    select.replaceChildren(el("option", { value: "" }, none), ...(unlisted ? [el("option", { value }, `${value} (no longer offered)`)] : []),
      ...offers.map((offer) => el("option", { value: offer.type }, describe(offer, spot.checked, account.costs.display))));
    select.value = value;
  };
  spot.addEventListener("change", () => draw(select.value));
  draw(chosen ?? "");
  return select;
}

/** Lists the GPU types with their prices and stock. */
export const showTypes = can(async () => {
  const account = await refresh();
  if (!account) return;
  /** @type {(price: Price, stock: string[] | null) => unknown[]} */
  const cell = (price, stock) => [showMoney(price.hour, price.currency, account.costs.display), el("span.sub", stock?.join(", ") || "Sold out")];
  const types = table("GPU types", [
    { head: "GPU", cell: (/** @type {Offer} */ o) => [el("b", gpuName(o)), el("span.sub", `${o.vram_gb} GB · ${o.type}`)] },
    { head: "Per hour", cell: (/** @type {Offer} */ o) => cell(o.price, o.stock) },
    { head: "Per hour (spot)", cell: (/** @type {Offer} */ o) => cell(o.spot_price, o.spot_stock) },
  ], { key: "type" });
  types.fill(account.renting.offers ?? []);
  const { location } = account.renting;
  openDialog({ title: "GPU types at Verda", wide: true, body: [location && el("p.quiet", `Showing availability in ${location} only, because your shared volume is there.`), types] });
});

/** Turns renting on, or changes its settings. */
export const rentingSettings = can(async () => {
  const account = await refresh();
  if (!account) return;
  const was = account.renting, { budget, display } = account.costs;
  const currency = Object.keys(was.balance ?? {})[0] ?? (budget.currency || "EUR");
  const hasBudget = budget.currency === currency && (budget.amount > 0 || budget.zero);
  const amount = numberField(hasBudget ? budget.amount / 1e6 : null, { name: "budget", min: 0, step: 0.01, autofocus: true });
  const most = numberField(was.max_machines || 1, { name: "max", min: 1 });
  const spot = el("input", { type: "checkbox", checked: was.spot });
  const choices = Array.from({ length: Math.max(3, was.types?.length ?? 0) }, (_, i) => typeSelect(account, spot, was.types?.[i], i ? "None" : "Choose a type"));
  choices[0].required = !was.deployment;
  const shares = (was.account ?? []).filter((/** @type {any} */ item) => item.kind === "shared-volume");
  const volume = el("select", { name: "volume" }, el("option", { value: "" }, "None (each machine downloads its own models)"),
    shares.map((/** @type {any} */ share) => el("option", { value: share.id }, `${share.name} (${share.location})`)));
  if (was.volume && !shares.some((/** @type {any} */ share) => share.id === was.volume)) volume.append(el("option", { value: was.volume }, `${was.volume} (not found)`));
  volume.value = was.max_machines || shares.length !== 1 ? was.volume : shares[0].id;
  const converted = el("span.sub");
  amount.oninput = () => (converted.textContent = display?.from === currency && amount.value ? showMoney(Number(amount.value) * 1e6, currency, display) : "");
  amount.oninput(null);
  openDialog({
    title: was.on ? "Renting settings" : "Turn on renting", yes: was.on ? "Save" : "Turn on",
    body: [
      el("p", "Machines are rented automatically for scheduled classes, queued jobs and overnight renders, and deleted afterwards."),
      was.deployment && el("p", `Renting is currently set to scale the container deployment ${was.deployment}. Choose a GPU type to rent machines instead.`),
      el("label", `Budget (${currency})`, amount, converted), el("label", "Maximum number of machines", most),
      choices.map((select, i) => el("label", ["GPU type", "Fallback GPU type (optional)"][i] ?? "Next fallback GPU type (optional)", select)),
      el("label.inline", spot, spotLabel), el("label", "Shared volume", volume),
      el("p.quiet", "Renting has only been tested with a simulated Verda service. After your first class, check in the Verda console that the machines were deleted."),
    ],
    do: (/** @type {HTMLElement} */ box) => valid(box) && order("renting/on", {
      amount: `${amount.value} ${currency}`,
      renting: {
        on: true, max_machines: Number(most.value), types: [...new Set(choices.map((select) => select.value).filter(Boolean))],
        spot: spot.checked, volume: volume.value, location: volume.value === was.volume ? was.location : "",
        deployment: choices.some((select) => select.value) ? "" : was.deployment, disk_gb: was.disk_gb, flags: was.flags,
      },
    }),
  });
});

/** Stops renting, after asking. */
export const turnOffRenting = can(() => openDialog({
  title: "Turn off renting?", yes: "Turn off", danger: true, do: () => order("renting/off"),
  body: el("p", "Rented and adopted machines will finish their current jobs and then be deleted. Nothing will be rented for scheduled classes or overnight renders."),
}));

/** Rents one machine, or shows the calls that would. */
export const rentMachine = can(async () => {
  const account = await refresh();
  if (!account) return;
  if (!account.renting.on) return rentingSettings();
  const spot = el("input", { type: "checkbox", checked: account.renting.spot }), hours = hoursField();
  /** @type {Offer[]} */
  const offers = account.renting.offers ?? [];
  const preferred = account.renting.types?.find((/** @type {string} */ name) => offers.some((offer) => offer.type === name && inStock(offer, spot.checked)));
  const type = typeSelect(account, spot, preferred, "Choose a type");
  type.required = true;
  const request = () => ({ name: type.value, spot: spot.checked, until: keepUntil(hours) });
  const dryRun = async () => {
    const answer = valid(box) && (await enquire("renting/rent", { dry_run: true, ...request() }));
    if (!answer) return;
    box.addEventListener("close", () => openDialog({ title: "Dry run", wide: true, body: [
      el("p", "Nothing was rented. Renting and deleting one machine would make the following Verda API calls."), copyable(answer.words, "API calls", toast),
    ] }));
    box.close();
  };
  const box = openDialog({
    title: "Rent a GPU", yes: "Rent", also: button("Dry run", { press: dryRun }),
    body: [
      el("label", "GPU type", type), el("label.inline", spot, spotLabel), el("label", "Minimum rental time (hours)", hours),
      el("p.quiet", "Billing starts now. The machine is kept for the minimum time, even if idle, and then deleted when it's no longer needed."),
    ],
    do: () => valid(box) && order("renting/rent", request()),
  });
});

/** Releases a rented machine, after asking. */
export const releaseMachine = can((/** @type {{ name: string }} */ machine) => openDialog({
  title: `Release ${machine.name}?`, yes: "Release", danger: true, do: () => order("renting/release", { name: machine.name }),
  body: [
    el("p", "The machine will finish its current jobs and store their results. It will then be permanently deleted, along with its OS volume. The shared volume is kept."),
    el("p.quiet", "If a GPU is still needed for a class or queued jobs, another machine will be rented. To prevent that, turn off renting."),
  ],
}));

/** Lets the workshop delete an instance that it did not rent, after asking. */
export const adoptMachine = can((/** @type {{ name: string }} */ instance) => {
  const hours = hoursField();
  openDialog({
    title: `Adopt ${instance.name}?`, yes: "Adopt", danger: true,
    body: [
      el("p", "This instance and everything on its OS volume will be permanently deleted when it's no longer needed, when the budget runs out, or if it fails to join the workshop. Other volumes are kept."),
      el("label", "Minimum rental time (hours)", hours),
    ],
    do: (/** @type {HTMLElement} */ box) => valid(box) && order("renting/adopt", { name: instance.name, until: keepUntil(hours) }),
  });
});
