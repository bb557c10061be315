// What can be done for one person, and adding people.
import { el } from "../dom.js";
import { button } from "../parts/button.js";
import { dialog } from "../parts/dialog.js";
import { toast } from "../parts/toast.js";
import { jobsOf, participants, pauseOf, personOf } from "../status.js";
import { listen, now, view } from "../store.js";
import { count } from "../words.js";
import { act, ask, call, can, operation } from "./do.js";
import { field, formDialog } from "./form.js";

export const pausePerson = can((name) => {
  const [hold, release] = ["pause", "resume"].map((verb) => ({ verb, scope: `user/${name}` }));
  if (pauseOf(view, `user/${name}`)) return act(release, `Resumed ${call(name)}'s jobs.`, hold);
  return act(hold, `${call(name)}'s jobs are on hold. Running jobs will finish.`, release);
});

/** boost lets somebody's jobs go before everybody's for ten minutes. */
export const boost = can((name) =>
  act({ verb: "boost", user: name, until: Math.round(now()) + 600_000 }, `${call(name)}'s jobs have priority for the next 10 minutes.`, { verb: "boost", user: name, until: 0 }));

/** limits edits the limits of one person, or with "" the defaults. */
export const limits = operation("forms.limits.save", (name) => {
  const whose = name ? call(name) : "everyone", blank = { placeholder: name ? "Not set" : "No limit" };
  return formDialog({
    form: "limits", target: name, title: `Limits for ${whose}`, saved: () => toast(`Saved limits for ${whose}.`),
    body: () => [
      field("Queued jobs", "queued", { ...blank, autofocus: true }), field("Concurrent jobs", "running", blank),
      field("GPU minutes per 24 hours", "minutes", blank), field("Storage quota (GB)", "disk", blank),
      name && el("p.quiet", "A blank job limit means no limit. Clear all three job limits, or the storage quota, to go back to the workshop's defaults."),
    ],
  });
});

export const block = operation("people.block", (name) => {
  if (personOf(view, name).disabled) return act({ verb: "enable", user: name }, `${call(name)} can sign in again.`, { verb: "disable", user: name });
  return dialog({
    title: `Block ${call(name)}?`, yes: "Block", danger: true,
    do: () => act({ verb: "disable", user: name }, `${call(name)} is blocked.`, { verb: "enable", user: name }),
    body: el("p", "They will be signed out immediately and can't sign in until you unblock them. Their files and jobs aren't affected."),
  });
});

export const signOut = operation("people.sign-out", (name) =>
  dialog({
    title: `Sign ${call(name)} out everywhere?`, yes: "Sign out", danger: true,
    do: () => act({ verb: "signout", user: name }, `${call(name)} is signed out everywhere.`),
    body: el("p", "They will be signed out of every browser and app, and their card's QR code, sign-in links and API tokens will stop working. Their password and jobs aren't affected."),
  }));

export const lowerHand = can((name) => act({ verb: "hand", user: name }, `Lowered ${call(name)}'s hand.`));

/** @type {Map<string, number | undefined>} Who this page asked for access, and when they had last declined. */
const awaited = new Map();
listen(() => {
  for (const [name, before] of awaited) {
    const { look, view_declined: declined } = personOf(view, name), hasDeclined = declined && declined !== before;
    if (hasDeclined) toast(`${call(name)} declined your request to view their workspace.`);
    if (hasDeclined || look) awaited.delete(name);
  }
});

/** workspace opens somebody's ComfyUI to look only, or asks them for it. */
export const workspace = can(async (name) => {
  const declined = personOf(view, name).view_declined, answer = await ask({ user: name }, "api/look");
  if (!answer) return;
  if (answer.asked) awaited.set(name, declined);
  if (answer.asked) toast(`Request sent to ${call(name)}. If they accept, the button will change to “View workspace”.`);
  else if (!open(`${answer.url}?resume`, "_blank", "noopener")) toast(`Opening ${call(name)}'s workspace in a new tab (view only). They'll be able to see that you viewed it.`);
});

/** toldOfLooks notes that the class was told that it may be looked at, or takes that back. */
export const toldOfLooks = operation("class.set-view-consent", () => {
  const [told, ask_] = ["told", "ask"].map((mode) => ({ verb: "looks", mode }));
  if (view.classroom.told) return act(ask_, "You now need a participant's permission to view their workspace.", told);
  return act(told, "You can now view any workspace without asking. Participants can see that this setting is on, and can check when you viewed their workspace.", ask_);
});

export const rename = operation("people.rename", (name) => {
  const was = personOf(view, name).title, input = el("input", { value: was, maxlength: 80, autofocus: true });
  return dialog({
    title: `Rename ${name}`, yes: "Save", body: el("label", "Display name", input),
    do: async () => {
      const title = input.value.trim();
      if (title === was) return true;
      return Boolean(await ask({ user: name, title }, "api/rename")) && toast(`${name} is now shown as ${title || name}.`);
    },
  });
});

export const remove = operation("people.remove", (name) => {
  const files = el("input", { type: "checkbox" });
  const open = jobsOf(view, name).length;
  dialog({
    title: `Remove ${call(name)}?`, yes: "Remove", danger: true,
    body: [
      el("p", `${call(name)} will no longer be able to sign in${open ? `, and their ${count(open, "unfinished job")} will be cancelled` : ""}.`),
      el("label.choice", files, "Delete their files too", el("small", `Permanently deletes their workflows, uploads, results, own models and messages, except for copies in backups. If you keep the files, you can restore them by adding “${personOf(view, name).title}” again.`)),
    ],
    do: async () => {
      if (!(await ask({ user: name, files: files.checked }, "api/remove"))) return false;
      return toast(`Removed ${name}${files.checked ? " and deleted their files" : ". Their files were kept"}.`);
    },
  });
});

/** removeSeveral removes the people who are ticked, and keeps their files. */
export const removeSeveral = operation("people.remove", () => {
  const rows = participants(view).map((p) => ({ ...p, tick: el("input", { type: "checkbox" }) }));
  const select = (wanted) => () => rows.forEach((p) => (p.tick.checked = wanted(p)));
  dialog({
    title: "Remove people", yes: "Remove selected", danger: true,
    body: [
      el("p", "The people you select will no longer be able to sign in, and their unfinished jobs will be cancelled. Their files are kept."),
      el("div.tools", button("Select never signed in", { press: select((p) => !p.visited && !p.online && !p.waiting && !p.running) }), button("Clear selection", { press: select(() => false) })),
      el("ul.people-choices", rows.map((p) => el("li", el("label", p.tick, el("b", p.title), p.title !== p.name && el("span.quiet.small", p.name))))),
    ],
    do: async () => {
      const chosen = rows.filter((p) => p.tick.checked && p.tick.isConnected);
      if (!chosen.length) return (toast("Select at least one person.", { bad: true }), false);
      for (const p of chosen) {
        if (!(await ask({ user: p.name }, "api/remove"))) return false;
        p.tick.closest("li").remove();
      }
      return toast(`Removed ${count(chosen.length, "person", "people")}. Their files were kept.`);
    },
  });
});
