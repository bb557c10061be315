// The actions on the Storage page.
import { el } from "../dom.js";
import { get } from "../feed.js";
import { dialog } from "../parts/dialog.js";
import { toast } from "../parts/toast.js";
import { bytes, count, day } from "../words.js";
import { ask, operation } from "./do.js";

/** @typedef {API.StorageFile} StoredFile */
/** @typedef {API.StoragePerson} Person */

/** Asks for confirmation with current figures, then has every server remove deleted files. */
export const freeSpace = operation("storage.free", async (/** @type {(() => void) | undefined} */ done) => {
  const [why, report] = await get("api/storage");
  if (why) return toast(why, { bad: true });
  const { takes, until } = report.undoable;
  const size = report.undoable.bytes + Math.max(0, ...report.servers.map((/** @type {{deleted: number}} */ s) => s.deleted));
  if (!takes && !size) return toast("There are no deleted files to remove. Delete some large files first.");
  return dialog({
    title: "Free space now?",
    yes: "Free space",
    danger: true,
    body: [
      el(
        "p",
        `This permanently removes deleted files and frees about ${bytes(size)}${report.servers.length > 1 ? " on each server" : ""}.`,
      ),
      takes > 0 && el("p", el("b", `This includes ${count(takes, "deleted take")}.`), " Participants won't be able to get them back."),
      report.rolled_back &&
        el("p", el("b", "The files that the recent rollback discarded will be removed too."), " Only a backup could bring them back."),
    ],
    do: async () => {
      if (!(await ask({ until }, "api/storage/free"))) return false;
      done?.();
      return toast("Removing deleted files. This takes up to a minute.");
    },
  });
});

/** @type {(f: StoredFile) => string} */
const kindOf = (f) => (f.area === "input" ? "Upload" : "Result");

/** @type {(f: StoredFile) => string} */
const factsOf = (f) =>
  [
    f.name && kindOf(f),
    day(f.created),
    f.starred && "Starred",
    f.in_cut && "In their cut",
    f.copies > 1 && `${f.copies} copies`,
    f.in_bucket
      ? "In the backup bucket, so deleting it may free no disk space"
      : f.in_use && "Also used elsewhere, so deleting it frees no space yet",
  ]
    .filter(Boolean)
    .join(" · ");

/** Lists a person's largest files, and deletes the selected ones after confirmation. */
export const chooseFiles = operation("storage.delete", (/** @type {Person} */ person, /** @type {() => void} */ done) => {
  const rows = person.largest.map((file) => ({ file, tick: el("input", { type: "checkbox" }) }));
  const list = dialog({
    title: `${person.title}'s largest files`,
    yes: "Delete selected",
    danger: true,
    body: [
      !person.largest[0].name && el("p.quiet", "File names are hidden because you don't have permission to view this person's workspace."),
      el(
        "ul.people-choices",
        rows.map(({ file, tick }) =>
          el(
            "li",
            el(
              "label",
              tick,
              el(
                "b",
                file.name || [kindOf(file), file.format && `(${file.format})`].filter(Boolean).join(" "),
                el("span.sub", factsOf(file)),
              ),
              bytes(file.size),
            ),
          ),
        ),
      ),
    ],
    do: () => {
      const chosen = rows.filter((r) => r.tick.checked).map((r) => r.file);
      if (!chosen.length) return (toast("Select at least one file.", { bad: true }), false);
      list.addEventListener("close", () => confirmDelete(person, chosen, done));
      return true;
    },
  });
});

/** @type {(person: Person, chosen: StoredFile[], done: () => void) => void} */
function confirmDelete(person, chosen, done) {
  const files = count(
      chosen.reduce((n, f) => n + f.copies, 0),
      "file",
    ),
    size = bytes(chosen.reduce((n, f) => n + f.size, 0));
  dialog({
    title: `Delete ${files}?`,
    yes: "Delete permanently",
    danger: true,
    body: [
      el(
        "p",
        `This deletes ${size} of ${person.title}'s files and can't be undone. They aren't notified, so ask them to download anything they need first.`,
      ),
      chosen.some((f) => f.in_cut) && el("p", "This includes footage in their cut, which will be left with a gap."),
    ],
    do: async () => {
      if (!(await ask({ user: person.user, files: chosen.map((f) => f.id) }, "api/storage/delete"))) return false;
      done();
      return toast(`Deleted ${files}. The space will be free within a minute.`);
    },
  });
}

/** Deletes everything that was kept when a person was removed. */
export const deleteKeptFiles = operation("people.remove", (/** @type {Person} */ person, /** @type {() => void} */ done) =>
  dialog({
    title: `Delete all of ${person.title}'s files?`,
    yes: "Delete permanently",
    danger: true,
    body: el(
      "p",
      `This deletes the ${bytes(person.total)} of workflows, uploads and results that were kept when they were removed. It can't be undone.`,
    ),
    do: async () => {
      if (!(await ask({ user: person.user, files: true }, "api/remove"))) return false;
      done();
      return toast(`Deleted ${person.title}'s files.`);
    },
  }),
);

/** Turns "Move older files to the backup bucket" on or off. */
export const setOffload = operation("settings.set", (/** @type {boolean} */ on, /** @type {() => void} */ done) =>
  dialog({
    title: on ? "Move older files to the backup bucket?" : "Stop moving files to the bucket?",
    yes: on ? "Turn on" : "Turn off",
    danger: on,
    body: on
      ? [
          el(
            "p",
            "When the disk is 75% full, large files that haven't been used recently are verified in the backup bucket and then removed from the disk. People can still play, use and export them.",
          ),
          el(
            "p",
            el("b", "These files will then have only one copy, in the bucket."),
            " If the bucket is deleted, they are lost. While it can't be reached, they can't be opened.",
          ),
        ]
      : el("p", "Files in the bucket will be copied back to the disk as space allows. The rest will stay in the bucket."),
    do: async () => {
      if (!(await ask({ key: "offload-files", value: on ? "on" : "off" }, "api/settings"))) return false;
      done();
      return toast("Saved.");
    },
  }),
);
