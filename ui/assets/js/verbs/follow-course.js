// Bringing the class days into line with the course's dates and time zone. The server works out the changes.
import { el } from "../dom.js";
import { post } from "../feed.js";
import { button } from "../parts/button.js";
import { toast } from "../parts/toast.js";
import { order } from "../plan.js";
import { browserOffset } from "../zone.js";
import { costLines, warning } from "./class-days.js";
import { operation } from "./do.js";
import { openDialog } from "./form.js";

const dialogs = {
  "timetable/follow-course": { title: "Move the class days?", yes: "Update timetable", no: "Not now" },
  "timetable/remove-outside": { title: "Remove the days outside the course?", yes: "Remove", danger: true },
  "timetable/keep-times": { title: "Keep these class times?", yes: "Keep times" },
};

/**
 * Lists what a verb would change, and asks for confirmation.
 * @param {keyof typeof dialogs} verb
 * @param {boolean} [unprompted] Says nothing if there are no changes.
 */
async function review(verb, unprompted) {
  const [why, answer] = await post({ verb, zone: browserOffset(Date.now()) / 1000, dry_run: true }, "api/plan");
  if (why) return toast(`The class days haven't been changed. ${why}`, { bad: true });
  /** @type {API.TimetableEstimate | undefined} */
  const estimate = answer.timetable_estimate;
  if (!estimate?.changes) return unprompted || toast("No class days need to change.");
  const moving = verb === "timetable/follow-course";
  const keep = () => {
    box.close();
    keepTimes();
  };
  const box = openDialog({
    ...dialogs[verb],
    do: () => order({ verb, name: estimate.key }),
    also: moving && !estimate.misplaced ? [button("Keep times", /** @type {object} */ ({ press: keep }))] : [],
    body: [
      moving && estimate.misplaced?.map((text) => warning(text)),
      el(
        "div.estimate",
        el("b", estimate.summary),
        estimate.changes.map((change) => el("p", change)),
      ),
      estimate.notes?.map((note) => note !== estimate.costs?.course?.payment && warning(note)),
      estimate.forecast && [costLines(estimate), el("p.quiet.small", "The total includes storage and what you have already spent.")],
    ],
  });
  /** @type {HTMLElement} */ (box.querySelector(".body")).tabIndex = 0; // It may scroll, and has no fields.
  // The Enter key that saved the previous dialog must not also confirm this one.
  if (unprompted) box.querySelector("button").focus();
  return box;
}

/** Call this after the course's dates or the time zone have changed. */
export const offerMove = () => review("timetable/follow-course", true);

export const followCourse = operation("timetable.follow-course", () => review("timetable/follow-course"));
export const removeOutsideDays = operation("timetable.remove-outside", () => review("timetable/remove-outside"));
export const keepTimes = operation("timetable.keep-times", () => review("timetable/keep-times"));
