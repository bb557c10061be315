// Describing, ending and reopening the course, and restoring archived participants.
import { el } from "../dom.js";
import { get } from "../feed.js";
import { named } from "../names.js";
import { billedList } from "../parts/billed.js";
import { button } from "../parts/button.js";
import { dialog } from "../parts/dialog.js";
import { toast } from "../parts/toast.js";
import { participants } from "../status.js";
import { now, view } from "../store.js";
import { count } from "../words.js";
import { addDays, calendarDay, isoDate } from "../zone.js";
import { ask, operation } from "./do.js";
import { offerMove } from "./follow-course.js";
import { openDialog } from "./form.js";
import { deleteDeployments, removalEffects, removeDeployments } from "./renting.js";
import { releaseRental } from "./replace.js";

/** @typedef {Partial<API.Course> & Pick<API.Course, "title" | "start" | "end">} Course */

/** @type {() => Course} */
export const course = () => view.head?.course ?? { title: "", start: "", end: "" };

const defaultAccessDays = 14;
const archiveEffects =
  "Archiving clears this course's costs, so note them first. Lesson steps are saved in the Lessons folder of your workflows.";

export const editCourse = operation("course.edit", () => {
  const was = course();
  const inputs = [
    el("input", { name: "title", type: "text", value: was.title, maxlength: 80, autofocus: true, autocomplete: "off" }),
    el("input", { name: "start", type: "date", value: was.start }),
    el("input", { name: "end", type: "date", value: was.end }),
  ];
  const [title, start, end] = inputs;
  dialog({
    title: "Course details",
    yes: "Save",
    body: [
      el("label", "Title", title, el("span.quiet.small", "Shown on the sign-in page, sign-in cards and participants' pages.")),
      el("label", "Start date (optional)", start),
      el(
        "label",
        "End date (optional)",
        end,
        el("span.quiet.small", "You'll be reminded to end the course after this date. Nothing happens automatically."),
      ),
    ],
    do: async () => {
      if (!inputs.every((input) => input.reportValidity())) return false; // a half-typed date would look cleared
      const edits = inputs.filter((input) => input.value !== was[input.name]).map((input) => [input.name, input.value]);
      if (!edits.length) return true;
      if (!(await ask(Object.fromEntries(edits), "api/course"))) return false;
      if (edits.some(([name]) => name !== "title")) offerMove();
      return toast("Saved.");
    },
  });
});

export const firstPages = { film: "Film", comfyui: "ComfyUI" };

export const editDefaults = operation("course.set-defaults", () => {
  const was = course();
  const select = (/** @type {string} */ name, /** @type {any[][]} */ options) =>
    el(
      "select",
      { name },
      options.map(([value, text]) => el("option", { value, selected: value === was[name] }, text)),
    );
  const shape = select(
    "shape",
    ["16:9", "2.39:1", "4:3", "1:1", "9:16"].map((name) => [name, name]),
  );
  const fps = select(
      "fps",
      [24, 25, 30].map((rate) => [rate, `${rate} fps`]),
    ),
    page = select("first_page", Object.entries(firstPages));
  dialog({
    title: "Class defaults",
    yes: "Save",
    body: [
      el("div.columns", el("label", "Film shape", shape), el("label", "Frame rate", fps)),
      el("p.quiet.small", "New films start in this format, and participants can change it. Films that are under way keep their own."),
      el("label", "First page", page, el("span.quiet.small", "After their first visit, signing in opens whichever they used last.")),
    ],
    do: async () => {
      const edits = Object.entries({ shape: shape.value, fps: Number(fps.value), first_page: page.value }).filter(
        ([key, value]) => value !== was[key],
      );
      return !edits.length || (Boolean(await ask(Object.fromEntries(edits), "api/course/defaults")) && toast("Saved."));
    },
  });
});

async function reopen() {
  if (await ask({}, "api/course/reopen")) toast("Course reopened. Participants can work again.");
}

export const reopenCourse = operation("course.reopen", () =>
  view.head.renting
    ? void dialog({
        title: "Reopen the course?",
        yes: "Reopen",
        body: el("p", "Renting is on, so a GPU is rented immediately if a class is on the timetable now."),
        do: reopen,
      })
    : reopen(),
);

/** @type {(value: string) => HTMLInputElement} */
const lastDayField = (value) =>
  el("input", { name: "last_day", type: "date", value, min: isoDate(now()), required: true, autofocus: true });

const noBackupWarning = () =>
  !view.backups.length &&
  el(
    "div.trouble",
    { "data-tone": "hold" },
    el("b", "Backups aren't set up"),
    "Until they are, the course won't be archived, and participants will keep download access.",
  );

/** @type {(item: API.Billed, list: HTMLElement) => HTMLElement | undefined} */
function releaseButton({ name, kind }, list) {
  const machine = view.machines.find((m) => m.rental?.active && [m.name, m.rental.name].includes(name));
  const press = () => {
    list.closest("dialog").close();
    if (machine) releaseRental(machine);
    else removeDeployments();
  };
  if (kind === "deployment") return button("Remove deployments", { acts: true, press });
  return machine && button("Release now", { label: `Release now: ${named(name)}`, acts: true, press });
}

/**
 * Returns a list of what is being billed, which is filled in when the leader answers.
 * @param {() => number} [until] The time up to which to add up the cost.
 * @param {(plan: API.Plan) => void} [loaded]
 * @returns {HTMLElement & { redraw?: () => void }}
 */
function billedSection(until, loaded) {
  const box = el("div.billed", el("p.quiet", "Checking what you're still paying for…"));
  get("api/plan").then(([why, plan]) => {
    box.redraw = () =>
      box.replaceChildren(
        why
          ? el(
              "div.trouble",
              { "data-tone": "hold" },
              el("b", "Couldn't check what you're still paying for"),
              `${why} Check your provider's console.`,
            )
          : billedList(plan.costs, until && until() - now(), until ? undefined : (item) => releaseButton(item, box)),
      );
    box.redraw();
    if (!why) loaded?.(plan);
  });
  return box;
}

/** Shows what is still being billed, and how to stop each bill. */
export const showBilled = operation("plan.get", () => openDialog({ title: "What you're still paying for", body: billedSection() }));

export const endCourse = operation("course.end", () => {
  const lastDay = lastDayField(addDays(isoDate(now()), defaultAccessDays));
  const remove = el("input", { type: "checkbox" });
  /** @type {API.Renting | undefined} */
  let renting;
  /** @param {API.Plan} plan */
  const offerRemoval = (plan) => {
    renting = plan.renting;
    if (renting?.deployments?.length)
      billed.before(el("label.choice", remove, "Also remove the container deployments", el("small", removalEffects(renting))));
  };
  const billed = billedSection(() => now() + Date.parse(lastDay.value) - Date.parse(isoDate(now())), offerRemoval);
  lastDay.addEventListener("change", () => billed.redraw?.());
  const jobs = participants(view).reduce((sum, p) => sum + p.waiting + p.running, 0);
  const box = dialog({
    title: "End the course?",
    yes: "End course",
    danger: true,
    body: [
      el(
        "p",
        "Participants will be able to view and download their work, but not run jobs, upload, edit or share. Overnight renders and the timetable will stop.",
      ),
      jobs > 0 && el("p", el("b", `${count(jobs, "queued or running job")} will be cancelled.`)),
      el("label", "Last day of download access", lastDay),
      el(
        "p.quiet",
        "Until then, you can reopen the course or change the date. Afterwards, participants and their work are archived to a verified backup. " +
          "Your own machines, models, templates, settings and your own workspace stay.",
      ),
      el("p.quiet", archiveEffects),
      noBackupWarning(),
      billed,
    ],
    do: async () => {
      if (!lastDay.reportValidity() || !(await ask({ last_day: lastDay.value }, "api/course/end"))) return false;
      box.close();
      const why = remove.checked && (await deleteDeployments(renting));
      if (why) return toast(`Course ended, but the deployments weren't removed (see Needs attention). ${why}`, { bad: true });
      return toast(`Course ended. Participants can download their work until ${calendarDay(lastDay.value)}.`, { undo: reopen });
    },
  });
});

export const changeLastDay = operation("course.end", () => {
  const was = course().last_day,
    lastDay = lastDayField(was);
  dialog({
    title: "Change download access",
    yes: "Save",
    body: el("label", "Last day of download access", lastDay),
    do: async () => {
      if (lastDay.value === was && !course().due) return true;
      if (!lastDay.reportValidity() || !(await ask({ last_day: lastDay.value, if_ended: true }, "api/course/end"))) return false;
      return toast(`Participants can download their work until ${calendarDay(lastDay.value)}.`);
    },
  });
});

export const retryArchive = operation("course.end", async () => Boolean(await ask({ now: true, if_ended: true }, "api/course/end")));

export const archiveNow = operation("course.end", () =>
  dialog({
    title: "Archive the course now?",
    yes: "Archive now",
    danger: true,
    body: [
      el(
        "p",
        "Once a new backup has been verified, participants will be signed out and their work will be removed from the workshop. They won't be able to download it.",
      ),
      el(
        "p.quiet",
        "You can restore any participant from the archive later. After this verification, it isn't checked again automatically.",
      ),
      el("p.quiet", archiveEffects),
      noBackupWarning(),
    ],
    do: retryArchive,
  }),
);

/**
 * Asks for the new username of an archived participant, and starts the restore.
 * @param {number} number Of the archived course.
 * @param {{user: string, title: string}} person
 * @param {() => void} started
 */
export const restorePerson = operation("course.restore", (number, person, started) => {
  const name = el("input", {
    name: "as",
    type: "text",
    placeholder: `${person.user}-course${number}`,
    autofocus: true,
    autocomplete: "off",
    autocapitalize: "none",
  });
  dialog({
    title: `Restore ${person.title || person.user}`,
    yes: "Restore",
    body: [
      el(
        "p",
        "Their workflows, settings, uploads, models, takes and job history will be copied to a new account. They'll need a new sign-in card.",
      ),
      el("label", "Username (optional)", name),
    ],
    do: async () => {
      if (!(await ask({ course: number, user: person.user, as: name.value.trim() }, "api/course/restore"))) return false;
      return started();
    },
  });
});
