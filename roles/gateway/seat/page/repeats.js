// Notices about jobs that only repeat a take, as a batch with a fixed seed does.

/** @typedef {{take: string, label: string, at: number}} Notice take is "" until the first of the jobs has finished. */

const advice = "To get different results, set the seed's control to randomize";

/** @param {{repeats?: Notice[]}} now */
export const repeats = (now) => (now.repeats ?? []).map(({ take, label, at }) => ({
  key: `repeat ${at} ${take}`, at, lead: "Same seed and settings.",
  text: take ? `This run only repeats ${label}. ${advice}, or make variations on your Desk.` : `These jobs will all give the same result. ${advice}.`,
  buttons: take ? [{ words: "Make variations", href: `workshop/desk?variations=${encodeURIComponent(take)}`, target: "_blank" }] : [],
}));
