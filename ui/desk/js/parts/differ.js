// What made a take, and what differs between two, in words.
import { el } from "./dom.js";
import { codecOf, format } from "./file.js";
import { about, clock, day, money, size } from "./words.js";

const names = { cfg: "Guidance", sampler_name: "Sampler", length: "Frames" }; // others are called as they are

/** setting is how people call an input of a node. */
export const setting = (key) => names[key] ?? key[0].toUpperCase() + key.slice(1).replaceAll("_", " ");

/** facts are [name, words], in the order in which people ask. more is GET takes/ID; seen is what the file itself says. */
export function facts(take, more = {}, seen = {}) {
  const { seed, steps, width, height, ...settings } = more.settings ?? {}; // the file says its size itself
  const models = more.models?.length ? more.models : [take.model];
  return [
    ...(more.prompts ?? []).map((text, i) => [i ? `Prompt ${i + 1}` : "Prompt", text]),
    ["Seed", take.seed ?? seed], ["Steps", take.steps ?? steps], ...Object.entries(settings).map(([key, value]) => [setting(key), value]),
    [models.length > 1 ? "Models" : "Model", models.join(", ")],
    ["Size", seen.width && `${seen.width} × ${seen.height}`], ["Length", long(seen)],
  ].filter(([, words]) => words !== undefined && words !== "").map(([name, words]) => [name, String(words)]);
}

function long({ seconds, fps }) {
  if (!seconds) return "";
  const rate = fps && `, ${Math.round(fps * 100) / 100} frames a second`;
  return `${Math.round(seconds * 10) / 10} s${rate || ""}`;
}

/** origin is the file and when it was made. */
export function origin(take, seen = {}) {
  const { file, at, gpu_ms: ms, gpu } = take;
  const kind = [file.filename, seen.codec ? codecOf(seen.codec) : format(take), seen.bits > 8 && `${seen.bits}-bit`, size(take.size)];
  return [
    ["File", kind.filter(Boolean).join(", ")],
    ["Made", `${day(at)}, ${clock(at)}${ms ? `, in ${about(ms / 1000)} on ${gpu || "a GPU"}` : ""}`],
    ...(take.cost ? [["Cost", `${take.cost < 1e4 ? "under " : ""}${money(Math.max(1e4, take.cost), take.currency)}`]] : []),
  ];
}

/** marked is a text with the words that the other text lacks. */
export function marked(text, other) {
  const plain = (word) => word.toLowerCase().replace(/[^\p{L}\p{N}]/gu, "");
  const has = new Set(other.split(/\s+/).map(plain));
  return text.split(/(\s+)/).map((word) => (plain(word) && !has.has(plain(word)) ? el("mark", word) : word));
}

/** differences are [name, a, b] of what is not the same in both, and the names of what is. */
export function differences(a, b) {
  const of = new Map(b), keys = new Map([...a, ...b]);
  const all = [...keys.keys()].map((key) => [key, new Map(a).get(key) ?? "", of.get(key) ?? ""]);
  return { differ: all.filter(([, x, y]) => x !== y), same: all.filter(([, x, y]) => x === y).map(([key]) => key.toLowerCase()) };
}
