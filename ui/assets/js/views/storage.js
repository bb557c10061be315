// The Storage page: what uses each server's disk, who owns it, and how to free it.
import { el, keep, parts } from "../dom.js";
import { get } from "../feed.js";
import { button } from "../parts/button.js";
import { fill, folded, more, row, section } from "../parts/card.js";
import { pill } from "../parts/pill.js";
import { progress } from "../parts/progress.js";
import { view } from "../store.js";
import { limits, remove } from "../verbs/people.js";
import { settings } from "../verbs/settings.js";
import * as verbs from "../verbs/storage.js";
import { bytes, count, upper } from "../words.js";
import { revealCard } from "./reveal.js";

/** @typedef {API.StorageDisk} Disk */

export const title = "Storage";

const refreshEvery = 5000; // milliseconds

const failure = el("p.note", { role: "alert", "data-tone": "bad", hidden: true });
const disks = el("div.stack"),
  ways = el("ul.list"),
  people = el("ul.list");
const peopleCard = folded("Usage by person", "Find and delete large files", people);
const otherWays = more("storage", [
  { words: "Set a storage quota", hint: "Limit how much each person can store.", run: () => limits("") },
  { words: "Delete old results automatically", hint: "Set file retention in Workshop settings.", run: () => settings() },
  {
    words: "View course",
    hint: "Archiving it moves participants' files to the backups.",
    acts: false,
    run: () => revealCard("plan", "Course"),
  },
]);
const page = el("div.page.storage", failure, disks, section("Free up space", ways, otherWays), peopleCard);

/** @type {{servers: Disk[], people: verbs.Person[], undoable: {takes: number, bytes: number}} | null} */
let report = null;
let offloading = false,
  timer = 0;

async function load() {
  clearTimeout(timer);
  if (!page.isConnected) return;
  if (!document.hidden) {
    const [[why, answer], [, options]] = await Promise.all([get("api/storage"), get("api/settings")]);
    failure.textContent = why;
    failure.hidden = !why;
    if (!why && !report) peopleCard.open ||= answer.servers.some((d) => d.used >= 70);
    if (!why) report = answer;
    if (options.settings)
      offloading = options.settings.some((/** @type {{key: string, value: string}} */ s) => s.key === "offload-files" && s.value === "on");
    draw();
  }
  clearTimeout(timer);
  timer = setTimeout(load, refreshEvery);
}

/** @param {HTMLElement} main */
export function mount(main) {
  main.replaceChildren(page);
  draw();
  load();
}

const categories = [
  ["uploads", "Uploads"],
  ["results", "Results"],
  ["undoable", "Deleted takes"],
  ["deleted", "Deleted files"],
  ["own_models", "Participants' models"],
  ["model_cache", "Model cache"],
  ["data", "Workshop data and logs"],
  ["other", "System and other files"],
];

/** @type {(d: Disk) => HTMLElement} */
function disk(d) {
  if (d.error) return section(`Disk on ${d.name}`, el("p.pad.quiet", `Couldn't measure this disk: ${d.error}`));
  const tone = d.used >= 85 ? "bad" : d.used >= 70 && "hold";
  return section(
    `Disk on ${d.name}`,
    el(
      "div.pad.stack",
      el("p", `${bytes(d.free)} free of ${bytes(d.total)}.`, d.excess > 0 && el("b", ` Free at least ${bytes(d.excess)} to resume jobs.`)),
      progress(d.used, `Disk usage on ${d.name}`, tone),
      el(
        "dl.usage",
        categories.map(([key, label]) => el("div", el("dt.quiet.small", label), el("dd", bytes(d[key])))),
      ),
      d.blocked && el("p.tone", { "data-tone": "bad" }, `Deleted files can't be removed yet: ${d.blocked}`),
    ),
    pill(`${d.used}% full`, tone || "go"),
  );
}

/** @type {(...buttons: unknown[]) => HTMLElement} */
const actions = (...buttons) => el("span.fixes.line.wrap", buttons);

/** @type {(u: {takes: number, bytes: number}) => HTMLElement} */
const deletedRow = (u) =>
  row(
    "Deleted files",
    `When a disk is 75% full, permanently deleted files are removed within a minute. Any that an unfinished job may need are kept until it ends.${
      u.takes ? ` ${count(u.takes, "deleted take")} (${bytes(u.bytes)}) can still be restored with Undo.` : ""
    }`,
    actions(button("Free space now", { acts: true, press: () => verbs.freeSpace(load) })),
  );

/** @type {(o: {on: boolean, files: number, bytes: number, problem?: string, backups: boolean}) => HTMLElement} */
function offloadRow(o) {
  const stored =
    (o.on || o.files > 0) && `${upper(count(o.files, "file"))}${o.files ? ` (${bytes(o.bytes)})` : ""} stored only in the bucket. `;
  const explanation = o.on
    ? "Large files are moved when the disk is 75% full."
    : "Files that are moved have only one copy, in the bucket. Requires a backup bucket, such as Cloudflare R2.";
  const change = (o.on || o.backups) && button(o.on ? "Turn off" : "Turn on", { acts: true, press: () => verbs.setOffload(!o.on, load) });
  return row(
    "Move older files to the backup bucket",
    [stored, explanation, o.problem && el("span.sub.tone", { "data-tone": "bad" }, upper(o.problem))],
    actions(pill(o.on ? "On" : "Off", o.on ? "go" : "none"), change),
  );
}

/** @type {(p: verbs.Person) => HTMLElement} */
function person(p) {
  const sizes = [
    [p.uploads, "uploads"],
    [p.results, "results"],
    [p.models, "own models"],
  ]
    .filter(([n]) => n)
    .map(([n, what]) => `${bytes(n)} of ${what}`);
  /** @type {object[]} */
  const menu = p.removed
    ? [{ icon: "bin", words: "Delete all their files", danger: true, run: () => verbs.deleteKeptFiles(p, load) }]
    : [
        { icon: "gauge", words: "Set quota", run: () => limits(p.user) },
        view.people.some((known) => known.name === p.user) && {
          icon: "close",
          words: "Remove from the course",
          danger: true,
          run: () => remove(p.user),
        },
      ];
  if (p.models) menu.unshift({ icon: "list", words: "View models", acts: false, run: () => revealCard("templates", "Models") });
  if (p.largest.length) menu.unshift({ icon: "search", words: "Largest files", run: () => verbs.chooseFiles(p, load) });
  return row(`${p.title}${p.removed ? " (removed)" : ""}: ${bytes(p.total)}`, sizes.join(" · "), more(p.title, menu));
}

export function draw() {
  if (!report) return fill(people, [], "user", person, "Loading…");
  keep(disks, report.servers, "name", disk);
  const spaces = view.nodes.map((n) => n.space).filter(Boolean),
    most = (/** @type {string} */ key) => Math.max(0, ...spaces.map((s) => s[key] ?? 0));
  parts(ways, [
    ["deleted", report.undoable, deletedRow],
    [
      "offload",
      {
        on: offloading,
        files: most("offloaded"),
        bytes: most("offloaded_bytes"),
        problem: spaces.find((s) => s.offload_problem)?.offload_problem,
        backups: view.backups?.length > 0,
      },
      offloadRow,
    ],
  ]);
  return fill(people, report.people, "user", person, "No one has stored any files yet.");
}
