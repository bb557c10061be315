// The course's title in the top bar, and the notice on every page once the course has ended.
import { calendarDay, isoDate } from "../../../assets/js/zone.js";
import { $, el, icon, link, parts } from "./dom.js";

/** @typedef {{title?: string, read_only?: boolean, last_day?: string}} Course The course in GET class. */

export const courseNotice = el("aside#course", { "aria-label": "Course" });

/** @type {(course: Course) => HTMLElement} */
function ended({ title, last_day: lastDay }) {
  const until =
    lastDay < isoDate(Date.now()) ? "until it's archived, which could be at any time" : `until the end of ${calendarDay(lastDay)}`;
  return el(
    "div.notice",
    { "data-tone": "hold", role: "status" },
    icon("clock"),
    el(
      "p",
      el("b", `${title || "This course"} has ended.`),
      ` You can view and download your work ${until}. You can't run jobs, upload or make changes.`,
    ),
    link("Download all my work", "takes/home.zip", { icon: "save", look: "main", download: true }),
  );
}

/** @type {(course?: Course) => void} */
export function showCourse(course = {}) {
  const name = course.title || "ComfyuME";
  $(".brand span").textContent = name;
  $(".brand").setAttribute("aria-label", name);
  document.body.toggleAttribute("data-download-only", Boolean(course.read_only));
  parts(courseNotice, [
    ["title", (!course.read_only && course.title) || null, (title) => el("p.course-title.cut", title)],
    ["ended", course.read_only ? course : null, ended],
  ]);
}
