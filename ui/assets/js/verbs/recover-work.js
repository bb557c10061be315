// Recovering the work that a takeover or a restore left out.
import { el } from "../dom.js";
import { get } from "../feed.js";
import { button } from "../parts/button.js";
import { chooser, dialog } from "../parts/dialog.js";
import { count, list, upper } from "../words.js";
import { clockWithZone, day } from "../zone.js";
import { kitField } from "./backups.js";
import { ask, operation } from "./do.js";

/** @typedef {API.Post["api/recovery"]["request"]} Request */

const title = "Recover missing work";

/** @type {(source: API.AdminLeft) => string} */
const describe = ({ backup, machine, server, left }) => {
  const source = backup ? `Backup that ${machine ?? "a server"} made` : `Data that ${server} set aside`;
  const time = Date.parse(left);
  return `${source} on ${day(time)} at ${clockWithZone(time)}`;
};

/** @type {(item: API.SalvageItem) => HTMLElement} */
function line({ kind, user, name = "", note }) {
  const subject = name.startsWith(".workshop/")
    ? name === ".workshop/films.json"
      ? "Films"
      : "Film history"
    : `${upper(kind)} ${name}`.trim();
  return el("li", user && el("b", user, ": "), subject, note && el("span.quiet", ` (${note})`));
}

/** @type {(heading: string, items: API.SalvageItem[], open?: boolean) => HTMLElement | false} */
const section = (heading, items, open = true) =>
  items.length > 0 && el("details", { open }, el("summary", `${heading} (${items.length})`), el("ul", items.map(line)));

/** @type {(report: API.SalvageReport, heading: string) => any[]} */
function sections({ recovered, listed, failed }, heading) {
  const urgent = listed.filter((item) => item.urgent);
  const merged = recovered.filter((item) => item.kind === "document" && item.note);
  const others = listed.filter((item) => !item.urgent);
  return [
    urgent.length > 0 && el("div.trouble", { "data-tone": "hold" }, section("Restrictions to apply again yourself", urgent)),
    section("Not recovered", failed),
    section("Tell these people", merged),
    section("Other differences, which aren't applied", others),
    section(heading, recovered, false),
  ];
}

/** @type {(source: API.AdminLeft, close: () => void) => HTMLElement} */
const dismissButton = ({ name, server }, close) =>
  button("Dismiss", {
    press: () => {
      close();
      dialog({
        title: "Dismiss this work?",
        yes: "Dismiss",
        danger: true,
        body: el("p", "Nothing will be recovered, and its files may be deleted permanently."),
        do: async () => Boolean(await ask({ name, server, dismiss: true }, "api/recovery")),
      });
    },
  });

/** @param {API.SalvageReport} report */
function showResult(report) {
  const next =
    report.failed.length > 0 ? "The warning stays until you recover or dismiss the rest." : "Ask everyone to reload their pages.";
  dialog({
    yes: "",
    wide: true,
    title: `Recovered ${count(report.recovered.length, "item")}`,
    body: [el("p", next), sections(report, "Recovered")],
  });
}

/**
 * Shows what would be recovered, and asks.
 * @param {API.AdminLeft} source
 * @param {Request} request
 */
function confirmRecovery(source, request) {
  const { unfinished, older, unconfirmed, uncertain } = source.report;
  /** @type {(name: string, words: string) => HTMLElement} */
  const choice = (name, words) => el("label.inline", el("input", { type: "checkbox", name }), words);
  /** @type {(name: string) => boolean} */
  const chosen = (name) => Boolean(box.querySelector(`[name="${name}"]:checked`));
  const progress = el("p", { role: "status" });
  const box = dialog({
    title,
    wide: true,
    yes: "Recover",
    no: "Not now",
    also: [dismissButton(source, () => box.close())],
    body: [
      el("p", `${describe(source)}. Where a workflow or film changed in both copies, both versions are kept.`),
      uncertain &&
        el(
          "p.trouble",
          { "data-tone": "hold" },
          "It isn't known when the copies parted, so nothing is replaced, and deleted items may return.",
        ),
      unfinished > 0 && choice("jobs", `Queue ${count(unfinished, "unfinished job")} again, which may rent GPUs`),
      older > 0 && choice("older", `Include ${count(older, "older item")} that may have been deleted on purpose`),
      unconfirmed.map((user, i) => choice(`person-${i}`, `${user} is the same person in both copies, and may have this work`)),
      progress,
      sections(source.report, "To recover"),
    ],
    do: async () => {
      progress.textContent = "Recovering…";
      const same_people = unconfirmed.filter((_, i) => chosen(`person-${i}`));
      const done = await ask({ ...request, queue_jobs: chosen("jobs"), older: chosen("older"), same_people }, "api/recovery");
      progress.textContent = "";
      if (done) {
        box.close();
        showResult(done.report);
      }
      return Boolean(done);
    },
  });
}

/** @param {API.AdminLeft} source */
function openSource(source) {
  const kit = source.backup && kitField();
  const advice = kit ? "Select the kit that was current then. It isn't stored." : "You can review it before anything changes.";
  const box = dialog({
    title,
    yes: "Review",
    also: [dismissButton(source, () => box.close())],
    body: [el("p", `${describe(source)}. ${advice}`), kit && kit.field],
    do: async () => {
      const request = { name: source.name, server: source.server, kit: kit ? await kit.read() : undefined };
      const preview = request.kit !== "" && (await ask({ ...request, dry_run: true }, "api/recovery"));
      if (preview && box.open) {
        box.close();
        confirmRecovery(preview, request);
      }
      return Boolean(preview);
    },
  });
}

/** Lists the archived logs and backups that may hold missing work. */
export const recoverWork = operation("recovery.recover-work", async () => {
  const checking = dialog({ yes: "", title, body: el("p", "Checking the servers and backups…") });
  const [why, { left = [], unanswered }] = await get("api/recovery");
  if (!checking.open) return;
  checking.close();
  if (left.length === 1) return openSource(left[0]);
  if (left.length > 1) {
    /** @type {(source: API.AdminLeft) => string} */
    const hint = ({ backup, name }) => `${backup ? "Needs your recovery kit" : "Recover this before any backup"} (${name}).`;
    return chooser(
      title,
      left.map((source) => ({ words: describe(source), hint: hint(source), run: () => openSource(source) })),
    );
  }
  const reason = unanswered
    ? `${list(unanswered)} didn't answer. Check that every server is online and upgraded.`
    : "No online server has work to recover. If the warning names a sleeping machine, wake it.";
  dialog({ yes: "", title, body: el("p", why || reason) });
});
