// The course and the archived courses, on the Plan page.
import { el } from "../dom.js";
import { get } from "../feed.js";
import { button } from "../parts/button.js";
import { fill, folded, row, section } from "../parts/card.js";
import { menu } from "../parts/menu.js";
import { pill } from "../parts/pill.js";
import { view } from "../store.js";
import { cards } from "../verbs/cards.js";
import * as verbs from "../verbs/course.js";
import { bytes, count, day, upper } from "../words.js";
import { calendarDay } from "../zone.js";

/** @typedef {API.CoursesArchived} Archived */
/** @typedef {API.CourseRestoration} Restoration */

const details = el("ul.list"),
  archives = el("div.stack.archives");

export const courseCard = section(
  "Course",
  details,
  button("Manage course", { after: "down", press: (e) => menu(e.currentTarget, actions()) }),
);
export const archiveCards = archives;

/** @type {(words: string, press: () => unknown) => HTMLElement} */
const act = (words, press) => button(words, { acts: true, press: () => press() });

/** @type {(c: {start: string, end: string}) => string} */
function dates({ start, end }) {
  if (start && end) return `${calendarDay(start)} to ${calendarDay(end)}`;
  return (start && `Starts on ${calendarDay(start)}`) || (end && `Ends on ${calendarDay(end)}`);
}

/** @type {(c: import("../verbs/course.js").Course) => HTMLElement} */
function describe(c) {
  const name = c.title || "Untitled course";
  if (!c.ended)
    return row(name, [
      dates(c),
      c.shape &&
        el(
          "span.sub",
          `Films are ${c.shape} at ${c.fps} fps by default. Participants start on the ${verbs.firstPages[c.first_page]} page.`,
        ),
    ]);
  const access = c.due
    ? "Participants keep download access until a new backup has been verified."
    : `Participants can download their work until the end of ${calendarDay(c.last_day)}.${c.problem ? "" : " The course will then be archived."}`;
  const state = !c.due ? pill("Download only") : c.problem ? pill("Not archived", "bad") : pill("Archiving…");
  const problem = c.problem && el("span.sub.tone", { "data-tone": "bad" }, `Can't archive the course: ${c.problem}`);
  return row(name, [access, problem, problem && el("a.button", { href: "#connections" }, "View backups")], state);
}

/** @type {(warning: {short: string}) => HTMLElement} */
const billingWarning = (warning) =>
  row(warning.short, "Some machines or volumes haven't been deleted yet.", act("Review costs", verbs.showBilled));

function actions() {
  const { ended, due, problem } = verbs.course();
  return [
    { words: "Edit title and dates", run: verbs.editCourse },
    { words: "Class defaults", run: verbs.editDefaults },
    ended && { words: "Reopen course", run: verbs.reopenCourse },
    ended && { words: "Change download access", run: verbs.changeLastDay },
    "-",
    due && problem && { words: "Retry archiving", run: verbs.retryArchive },
    ended && !due && { words: "Archive now", danger: true, run: verbs.archiveNow },
    !ended && { words: "End course", danger: true, run: verbs.endCourse },
  ];
}

/** @type {{archived: Archived[], restores: Restoration[]}} */
let info = { archived: [], restores: [] };
let loadedFor = "",
  timer = 0;

/** Loads the archives, and keeps checking while a restore is in progress. */
async function load() {
  clearTimeout(timer);
  const [why, answer] = await get("api/course");
  if (!why) info = answer;
  drawArchives();
  clearTimeout(timer);
  if (!archives.isConnected) loadedFor = "";
  else if (why || info.restores.some((r) => !r.done)) timer = setTimeout(load, why ? 5000 : 1000);
}

/** @type {(p: {user: string, title: string, takes: number, bytes: number, number: number, restore?: Restoration}) => HTMLElement} */
function person(p) {
  const r = p.restore,
    facts = [p.title && p.user, upper(count(p.takes, "take")), p.bytes > 0 && bytes(p.bytes)].filter(Boolean).join(" · ");
  const name = p.title || p.user;
  if (!r)
    return row(
      name,
      facts,
      button("Restore", { acts: true, label: `Restore ${name}`, press: () => verbs.restorePerson(p.number, p, load) }),
    );
  if (!r.done)
    return row(
      name,
      r.problem ? `Couldn't restore as ${r.as} yet: ${r.problem}` : facts,
      r.problem ? pill("Retrying", "bad") : pill("Restoring…"),
    );
  const lost = r.lost ? ` ${count(r.lost, "file")} couldn't be read from the archive.` : "";
  return row(
    name,
    `Restored as ${r.as}.${lost}`,
    act("Create sign-in card", () => cards([r.as])),
  );
}

/** @type {Map<number, HTMLElement>} The list of each course. It is kept, so that its card stays open. */
const lists = new Map();

function drawArchives() {
  for (const c of info.archived) {
    if (!lists.has(c.number)) {
      lists.set(c.number, el("ul.list"));
      const hint = [
        `Course ${c.number}`,
        dates(c),
        count(c.people.length, "person", "people"),
        `archived on ${day(c.at, { year: "numeric" })}`,
      ]
        .filter(Boolean)
        .join(" · ");
      archives.prepend(folded(`Archive: ${c.title || "Untitled course"}`, hint, lists.get(c.number)));
    }
    const people = c.people.map((p) => ({
      ...p,
      number: c.number,
      restore: info.restores.find((r) => r.course === c.number && r.user === p.user),
    }));
    fill(lists.get(c.number), people, "user", person, "This course had no participants.");
  }
}

export function drawCourse() {
  const c = verbs.course();
  const bills = view.attention.filter((a) => a.cause === "course-billing").map(({ short }) => ({ short, key: "bill" }));
  fill(details, [{ ...c, key: "course" }, ...bills], "key", (item) => (item.key === "bill" ? billingWarning(item) : describe(item)));
  archives.hidden = !c.archives;
  const wanted = c.archives ? JSON.stringify([c.archives, view.people.map((p) => p.name)]) : ""; // a restore adds an account, and removing that cancels it
  if (wanted !== loadedFor) {
    loadedFor = wanted;
    load();
  }
}
