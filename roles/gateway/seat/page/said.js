import { calendarDay, textWithZone } from "../../workshop/ui/assets/js/zone.js";

/** said is what the instructor has said to this participant. */
export const said = (now) => now.said.slice(0, 3).map((s) => ({ key: `said ${s.at}`, at: s.at, from: s.actor, text: s.text }));

/** queue is who has paused the jobs and why, and what the class does. */
export const queue = ({ paused, class: words, class_since: since }) => [
  ...(paused ? [{ key: `paused ${paused.at}`, at: paused.at, text: `Paused by ${paused.actor}${paused.why ? `: ${paused.why}` : ""}. Your jobs keep their position in the queue.` }] : []),
  ...(words ? [{ key: `class ${since}`, at: since, text: textWithZone(words) }] : []),
];

/** @type {(now: {course?: {read_only?: boolean, last_day?: string}}) => object[]} ended explains download-only access. It can't be closed. */
export const ended = ({ course }) => (course?.read_only
  ? [{ key: "ended", text: `This course has ended, so you can't run or save workflows. Download your work from your desk by ${calendarDay(course.last_day)}.` }]
  : []);
