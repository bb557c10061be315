// Numbers and times as people say them.
export { clock, day } from "./zone.js";

/** span is a length of time in words, with one unit only: "40 s", "6 min", "2 h", "3 days". */
export function span(ms) {
  const s = Math.max(0, Math.round(ms / 1000));
  if (s < 60) return `${s} s`;
  if (s < 5400) return `${Math.round(s / 60)} min`;
  if (s < 36 * 3600) return `${Math.round(s / 3600)} h`;
  return `${Math.round(s / 86400)} days`;
}

/** left is how long something still takes, never 0 while one waits: "41 s", "4 min", "soon". */
export const left = (ms) => (ms < 1000 ? "soon" : span(ms));

/** since is how long ago something was. */
export const since = (ms) => (ms < 60_000 ? "just now" : `${span(ms)} ago`);

/** bytes is a size: 31 GB, 3.1 GB. */
export function bytes(n) {
  const units = ["B", "kB", "MB", "GB", "TB"];
  let i = 0;
  while (n >= 1000 && i < units.length - 1) {
    n /= 1000;
    i++;
  }
  return `${n >= 10 || i === 0 ? Math.round(n) : n.toFixed(1)} ${units[i]}`;
}

/** money is an amount of micro-units, as the server's messages write it: 0.70 EUR. */
export const money = (micro, currency, digits = 2) => `${(Math.round(micro / 10 ** (6 - digits)) / 10 ** digits).toFixed(digits)} ${currency}`;

/** joined is a line of facts, without those that are missing. */
export const joined = (facts) => facts.filter(Boolean).join(" · ");

/** count is a number with its noun: 1 job, 3 jobs, no jobs. */
export const count = (n, noun, many = `${noun}s`) => `${n || "no"} ${n === 1 ? noun : many}`;

/** place is somebody's place in the queue: next, 2nd, 3rd, 11th. */
export function place(n) {
  if (n === 1) return "next";
  const end = n % 100 > 10 && n % 100 < 14 ? "th" : ({ 1: "st", 2: "nd", 3: "rd" }[n % 10] ?? "th");
  return `${n}${end}`;
}

/** first is a first name: there is rarely room or time for more. It follows the comma in "Last, First". */
export const first = (title) => title.replace(/^[^,]+, (?![JS]r\b|I[IV])/, "").split(" ")[0];

/** list is some names in a sentence: Mara, Jonas and Priya. */
export const list = (names) => (names.length < 2 ? names.join("") : `${names.slice(0, -1).join(", ")} and ${names.at(-1)}`);

/** upper capitalises a sentence, unless it starts with a command, an address or a file name. */
export const upper = (text) => (/^(comfyume-agent|\S*[./]\w)/.test(text) ? text : text.charAt(0).toUpperCase() + text.slice(1));
