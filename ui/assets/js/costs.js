// Amounts of money, with the admin's display currency in brackets.
import { money, sums } from "./words.js";

/** @typedef {API.OperationsDisplayRate} DisplayRate */
/** @typedef {Record<string, number>} Sums Millionths, by currency. */

/**
 * @param {Sums | null | undefined} cost
 * @param {DisplayRate | undefined} display
 * @returns {string} Such as "2.00 EUR (3.30 AUD)"; "" if there is no amount.
 */
export function showSums(cost, display) {
  const micro = display?.rate ? cost?.[display.from] : undefined;
  if (micro === undefined) return sums(cost);
  const converted = money((micro * display.rate) / 1e6, display.currency);
  return `${sums(cost)} (${Object.keys(cost).length > 1 ? `${money(micro, display.from)} is ` : ""}${converted})`;
}

/** @type {(micro: number, currency: string, display: DisplayRate | undefined) => string} */
export const showMoney = (micro, currency, display) => showSums({ [currency]: micro }, display);

/** @type {(price: { hour: number, currency?: string }, display: DisplayRate | undefined) => string} "" without a price. */
export const showHourly = (price, display) => (price.hour ? `${showMoney(price.hour, price.currency, display)} per hour` : "");

/**
 * What a machine has cost. The leader's figure is the one in the total, so it is preferred to the machine's own.
 * @param {{ name: string, spent?: number, currency?: string }} node
 * @param {{ machines?: { name: string, cost: Sums }[], display?: DisplayRate } | undefined} costs
 * @returns {string}
 */
export function machineCost(node, costs) {
  if (!costs?.machines) return money(node.spent ?? 0, node.currency);
  return showSums(costs.machines.find((line) => line.name === node.name)?.cost ?? { [node.currency]: 0 }, costs.display);
}

/**
 * Describes the budget at the exchange rate that it was entered with.
 * @param {{ budget: { amount: number, currency: string, zero?: boolean, entered_amount?: number, entered_currency?: string }, used: number, currencies?: string[], display?: DisplayRate }} costs
 * @returns {{ total: string, used: string, uncounted: string }} uncounted is the billing currency if the budget counts nothing, else "".
 */
export function showBudget({ budget: b, used, currencies = [], display }) {
  const uncounted = b.amount && !currencies.includes(b.currency) ? (currencies[0] ?? "") : "";
  /** @type {(micro: number) => string} */
  const show = (micro) =>
    b.entered_amount
      ? `${money(micro, b.currency)} (${money((micro * b.entered_amount) / b.amount, b.entered_currency)})`
      : showMoney(micro, b.currency, display);
  if (!b.currency) return { total: "", used: "", uncounted };
  return { total: show(b.amount), used: show(used), uncounted };
}
