// Notices about jobs that only repeat a take, as a batch with a fixed seed does.

/** @typedef {{take: string, label: string, at: number}} Notice take is "" until the first of the jobs has finished. */

/** @param {{repeats?: Notice[]}} now */
export const repeats = (now) =>
  (now.repeats ?? []).map(({ take, label, at }) => ({
    key: `repeat ${at} ${take}`,
    at,
    lead: "Same seed.",
    text: `${take ? `This run only repeats ${label}` : "These jobs will give identical results"}. Use a random seed instead.`,
    buttons: take ? [{ words: "Make variations", href: `workshop/film?variations=${encodeURIComponent(take)}`, target: "_blank" }] : [],
  }));
