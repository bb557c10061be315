// What can be done for one person, and adding people.
import { el } from "../dom.js";
import { post } from "../feed.js";
import { dialog } from "../parts/dialog.js";
import { toast } from "../parts/toast.js";
import { jobsOf, pauseOf, personOf } from "../status.js";
import { now, view } from "../store.js";
import { count, names } from "../words.js";
import { showCards } from "./cards.js";
import { act, ask, call, can } from "./do.js";

export const pausePerson = can((name) => {
  const [hold, release] = ["pause", "resume"].map((verb) => ({ verb, scope: `user/${name}` }));
  if (pauseOf(view, `user/${name}`)) return act(release, `Resumed ${call(name)}'s jobs.`, hold);
  return act(hold, `${call(name)}'s jobs are on hold. Running jobs will finish.`, release);
});

/** boost lets somebody's jobs go before everybody's for ten minutes. */
export const boost = can((name) =>
  act({ verb: "boost", user: name, until: Math.round(now()) + 600_000 }, `${call(name)}'s jobs have priority for the next 10 minutes.`, { verb: "boost", user: name, until: 0 }));

/** limits asks for the numbers of one person, or with "" of everybody who has none of their own; empty is no limit. */
export const limits = can((name) => {
  const whose = name ? call(name) : "everyone";
  const disk = name ? personOf(view, name).disk_bound : 0;
  const field = (words, value) => el("label", words, el("input", { type: "number", min: 0, value, placeholder: "No limit" }));
  const [queued, running, minutes, files] = [
    field("Queued jobs"), field("Concurrent jobs"), field("GPU minutes per 24 hours"), field("Storage quota (GB)", disk ? Math.round(disk / 1e9) : null),
  ];
  const value = (label) => Number(label.querySelector("input").value);
  dialog({
    title: `Limits for ${whose}`, yes: "Save", body: [queued, running, minutes, files],
    do: async () => {
      const set = await act({ verb: "quota", user: name, queued: value(queued), n: value(running), minutes: value(minutes) });
      if (set) act({ verb: "disk", user: name, bytes: value(files) * 1e9 }, `Saved limits for ${whose}.`);
    },
  });
});

export const block = can((name) => {
  if (personOf(view, name).disabled) return act({ verb: "enable", user: name }, `${call(name)} can sign in again.`, { verb: "disable", user: name });
  return dialog({
    title: `Block ${call(name)}?`, yes: "Block", danger: true,
    do: () => act({ verb: "disable", user: name }, `${call(name)} is blocked.`, { verb: "enable", user: name }),
    body: el("p", "They will be signed out immediately and can't sign in until you unblock them. Their files and jobs aren't affected."),
  });
});

export const signOut = can((name) =>
  dialog({
    title: `Sign ${call(name)} out everywhere?`, yes: "Sign out", danger: true,
    do: () => act({ verb: "signout", user: name }, `${call(name)} is signed out everywhere.`),
    body: el("p", "They will be signed out of every browser and app, and their card's QR code, sign-in links and API tokens will stop working. Their password and jobs aren't affected."),
  }));

export const lowerHand = can((name) => act({ verb: "hand", user: name }, `Lowered ${call(name)}'s hand.`));

/** workspace opens somebody's ComfyUI to look only, or asks them for it. */
export const workspace = can(async (name) => {
  const answer = await ask({ user: name }, "api/look");
  if (!answer) return;
  if (answer.asked) toast(`Request sent to ${call(name)}. If they accept, the button will change to “View workspace”.`);
  else if (!open(answer.url, "_blank", "noopener")) toast(`Opening ${call(name)}'s workspace in a new tab (view only). They'll be able to see that you viewed it.`);
});

/** toldOfLooks notes that the class was told that it may be looked at, or takes that back. */
export const toldOfLooks = can(() => {
  const [told, ask_] = ["told", "ask"].map((mode) => ({ verb: "looks", mode }));
  if (view.classroom.told) return act(ask_, "You now need a participant's permission to view their workspace.", told);
  return act(told, "You can now view any workspace without asking. Participants can see that this setting is on, and can check when you viewed their workspace.", ask_);
});

export const rename = can((name) =>
  dialog({
    title: `Rename ${name}`, yes: "Save",
    body: el("label", "Display name", el("input", { value: personOf(view, name).title, maxlength: 80, autofocus: true })),
    do: async (box) => {
      const title = box.querySelector("input").value.trim();
      if (await ask({ user: name, title }, "api/rename")) toast(`${name} is now shown as ${title || name}.`);
    },
  }));

export const remove = can((name) => {
  const files = el("input", { type: "checkbox" });
  const open = jobsOf(view, name).length;
  dialog({
    title: `Remove ${call(name)}?`, yes: "Remove", danger: true,
    body: [
      el("p", `${call(name)} will no longer be able to sign in${open ? `, and their ${count(open, "unfinished job")} will be cancelled` : ""}.`),
      el("label.choice", files, "Delete their files too", el("small", `Permanently deletes their workflows, uploads and results. If you keep the files, you can restore the account later by running: comfyume-agent user add ${name}`)),
    ],
    do: async () => {
      if (await ask({ user: name, files: files.checked }, "api/remove")) toast(`Removed ${name}${files.checked ? " and deleted their files" : ". Their files were kept"}.`);
    },
  });
});

/** addPeople takes a pasted list of names and ends with their sign-in cards. */
export const addPeople = can(() => {
  const found = el("p.quiet.small", { role: "status" }, "No names entered yet.");
  const area = el("textarea", { rows: 8, autofocus: true, placeholder: "Mara Lindqvist\nJonas Weber" });
  area.addEventListener("input", () => (found.textContent = `${count(names(area.value).length, "person", "people")} to add.`.replace(/^no/, "No")));
  dialog({
    title: "Add people", yes: "Add and create cards", body: [el("label", "Names, one per line", area), found],
    do: async (box) => {
      const people = names(area.value).map((title) => ({ title }));
      if (!people.length) return (area.focus(), false);
      found.textContent = `Adding ${count(people.length, "person", "people")}…`;
      const [why, answer] = await post({ people }, "api/people");
      if (why) return (toast(why, { bad: true }), false); // what was typed stays
      box.close();
      return showCards(answer.cards);
    },
  });
});
