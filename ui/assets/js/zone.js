// The workshop's time zone, in which every page shows times. Until the instructor sets
// one, pages use the browser's. No other module may format a local time. The server reads typed ones.

const minute = 60_000;
const dayLength = 86_400_000;

/** The IANA name of this browser's own time zone. */
export const browserZone = new Intl.DateTimeFormat().resolvedOptions().timeZone ?? "";

let zoneName = "";
/** @type {Intl.DateTimeFormat | null} Null while the browser's zone is in use. */
let formatter = null;
/** @type {Map<number, number>} UTC offsets by quarter of an hour; the formatter is slow. */
const offsets = new Map();

/**
 * Selects the workshop's time zone.
 * @param {string} [name] An IANA name, or nothing if the workshop has none.
 */
export function setZone(name = "") {
  if (name === zoneName) return;
  zoneName = name;
  offsets.clear();
  /** @type {Intl.DateTimeFormatOptions} */
  const fields = { year: "numeric", month: "numeric", day: "numeric", hour: "numeric", minute: "numeric", hourCycle: "h23" };
  try {
    formatter = name ? new Intl.DateTimeFormat("en-US", { ...fields, timeZone: name }) : null;
  } catch {
    formatter = null; // this browser does not know the zone; zoneNote says so
  }
}

/** @type {() => string} The name last given to setZone. */
export const currentZone = () => zoneName;

/** @type {(ms: number) => number} The browser's offset from UTC at a moment, in milliseconds. */
export const browserOffset = (ms) => -minute * new Date(ms).getTimezoneOffset();

/** @type {(ms: number) => number} The workshop's offset from UTC at a moment, in milliseconds. */
function offset(ms) {
  if (!formatter || !Number.isFinite(ms)) return browserOffset(ms);
  const quarter = Math.floor(ms / (15 * minute)) * 15 * minute;
  if (!offsets.has(quarter)) {
    const p = Object.fromEntries(formatter.formatToParts(quarter).map(({ type, value }) => [type, Number(value)]));
    offsets.set(quarter, Date.UTC(p.year, p.month - 1, p.day, p.hour, p.minute) - quarter);
  }
  return offsets.get(quarter);
}

/** @type {(ms: number) => Date} A Date whose UTC fields are the workshop's date and time. */
const wallClock = (ms) => new Date(ms + offset(ms));

/** @type {(ms: number) => string} The time of day: 14:32. */
export const clock = (ms) => wallClock(ms).toUTCString().slice(17, 22);

/** @type {(ms: number) => string} The date as a date field holds it: 2027-01-18. */
export const isoDate = (ms) => wallClock(ms).toISOString().slice(0, 10);

/** @type {(ms: number, more?: Intl.DateTimeFormatOptions) => string} The date: 14 March. */
export const day = (ms, more) => wallClock(ms).toLocaleDateString("en-GB", { day: "numeric", month: "long", ...more, timeZone: "UTC" });

/** @type {(date: string) => string} A date such as 2027-01-18, in words: 18 January 2027. */
export const calendarDay = (date) =>
  new Date(date).toLocaleDateString("en-GB", { day: "numeric", month: "long", year: "numeric", timeZone: "UTC" });

/** @type {(from: number, to: number) => number} The number of calendar days between two moments. */
export const daysBetween = (from, to) =>
  Math.floor(wallClock(to).getTime() / dayLength) - Math.floor(wallClock(from).getTime() / dayLength);

/** @type {(date: string, days: number) => string} A date such as 2027-01-18, some days later. */
export const addDays = (date, days) => new Date(Date.parse(date) + days * dayLength).toISOString().slice(0, 10);

/** @type {(date: string) => string} A date such as 2027-03-14 in words: 14 March. */
export const dayOfDate = (date) => new Date(date).toLocaleDateString("en-GB", { day: "numeric", month: "long", timeZone: "UTC" });

/** @type {(name: string) => string} A zone as people say it: "Sydney time", "UTC". */
export const zoneLabel = (name) => (/^(?!Etc\/|US\/).+\//.test(name) ? `${name.split("/").at(-1).replaceAll("_", " ")} time` : name);

/**
 * Names the zone of the times on the page, for a reader whose own clock shows something else.
 * @param {number} [ms] The moment at which the two clocks are compared.
 * @returns {string} Such as "Sydney time", or "" if the clocks agree.
 */
export function zoneNote(ms = Date.now()) {
  if (zoneName && !formatter) return zoneLabel(browserZone);
  return offset(ms) === browserOffset(ms) ? "" : zoneLabel(zoneName);
}

/** @type {(ms: number) => string} The time of day, with the zone if the reader is in another: 14:32 Sydney time. */
export const clockWithZone = (ms) => `${clock(ms)} ${zoneNote(ms)}`.trimEnd();

/** @type {(label: string) => string} A field's label, with the zone if the reader is in another: Until (Sydney time). */
export const labelWithZone = (label) => (zoneNote() ? `${label} (${zoneNote()})` : label);

/** @type {(text: string) => string} A message from the server, followed by the zone if it mentions a time and the reader is in another. */
export const textWithZone = (text) => (zoneNote() && /\b\d\d:\d\d\b/.test(text) ? `${text} Times are in ${zoneNote()}.` : text);
