// Settings of the whole workshop: a list that the node sends, each with where its value comes from.
import { el } from "../dom.js";
import { get } from "../feed.js";
import { guidance } from "../parts/condition.js";
import { dialog, fold } from "../parts/dialog.js";
import { toast } from "../parts/toast.js";
import { workflowTitle } from "../status.js";
import { view } from "../store.js";
import { browserZone } from "../zone.js";
import { ask, operation } from "./do.js";
import { offerMove } from "./follow-course.js";

/** @type {(s: {key: string, title: string, help: string, value: string}) => HTMLElement} A field that suggests zone names. */
function timeZoneField(s) {
  const names = new Set([browserZone, ...Intl.supportedValuesOf("timeZone"), "UTC"]);
  return el("label", s.title,
    el("input", { name: s.key, type: "text", value: s.value, list: "time-zones", placeholder: "Not set", autocomplete: "off" }),
    el("datalist#time-zones", [...names].map((value) => el("option", { value }))),
    el("span.quiet.small", `${s.help} Your browser's time zone is ${browserZone}.`));
}

/**
 * emptyChoice labels the choice that leaves a setting to the workshop.
 * @param {{key: string, automatic?: string}} setting
 * @returns {string}
 */
function emptyChoice(setting) {
  if (setting.automatic) return `Automatic (${choiceText(setting, setting.automatic)})`;
  return setting.key === "default-template" ? "Automatic" : "None";
}

/** @type {(setting: {key: string}, choice: string) => string} */
const choiceText = (setting, choice) => (setting.key === "default-template" ? workflowTitle(view, choice) : choice);

const origins = {
  page: "This value was set on the dashboard. Clear it to restore the server's startup value.",
  "command line": "This value comes from the server's command line.",
  environment: "This value comes from an environment variable on the server.",
};

/** @type {(setting: {key: string}) => boolean} */
const isAdvanced = ({ key }) => ["templates", "dynamic-vram", "tls-cert"].includes(key);

function field(s) {
  if (s.key === "time-zone") return timeZoneField(s);
  const input = s.kind === "choice"
    ? el("select", { name: s.key }, s.choices.map((c) => el("option", { value: c, selected: c === s.value }, c ? choiceText(s, c) : emptyChoice(s))))
    : el("input", { name: s.key, type: "text", value: s.value, autocomplete: "off" });
  const off = !s.change;
  input.disabled = off;
  const label = el("label", s.title, input, el("span.quiet.small", [s.help, s.warning, !off && origins[s.from]].filter(Boolean).join(" ")));
  return off ? el("div", label, guidance({ advice: s.advice, cure: s.how })) : label;
}

/** settings shows all of them and sends what was changed. Given a key, it focuses that setting. */
export const settings = operation("settings.set", async (key) => {
  const [why, answer] = await get("api/settings");
  if (why) return toast(why, { bad: true });
  const was = new Map(answer.settings.map((s) => [s.key, String(s.value)]));
  const box = dialog({
    title: "Workshop settings", yes: "Save",
    body: [answer.settings.filter((s) => !isAdvanced(s)).map(field), fold("Advanced", "", answer.settings.filter(isAdvanced).map(field))],
    do: async (box) => {
      const changes = [...box.querySelectorAll("[name]:not(:disabled)")]
        .map((input) => ({ input, key: input.name, value: input.value })).filter(({ key, value }) => value !== was.get(key));
      for (const check of changes.length > 1 ? [true, false] : [false]) { // One refused value must leave all unsaved.
        for (const { input, key, value } of changes) {
          if (!(await ask({ key, value, check }, "api/settings"))) return (input.focus(), false);
          if (!check) was.set(key, value);
        }
      }
      return toast("Saved.");
    },
  });
  const zone = was.get("time-zone");
  box.addEventListener("close", () => was.get("time-zone") !== zone && offerMove());
  const wanted = [...box.querySelectorAll("[name]")].find((input) => input.name === key);
  wanted?.closest("details")?.setAttribute("open", "");
  wanted?.scrollIntoView({ block: "center" });
  wanted?.focus();
  return box;
});

/** setDynamicVram applies the value that Needs attention suggests. */
export const setDynamicVram = operation("settings.set", async (/** @type {string} */ value) => {
  if (await ask({ key: "dynamic-vram", value }, "api/settings")) toast("Saved. Each GPU will restart ComfyUI after its current job.");
});

/** dismissBackups turns off the warning that nothing is being backed up. */
export const dismissBackups = operation("settings.set", async () => {
  const set = (/** @type {string} */ value) => ask({ key: "backup-warning", value }, "api/settings");
  if (await set("off")) toast("Dismissed for this course. Nothing is being backed up.", { undo: () => set("on") });
});
