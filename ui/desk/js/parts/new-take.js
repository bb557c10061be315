// Overnight renders use the prompt bar.
export { queueOvernight } from "../film/take-actions.js";
