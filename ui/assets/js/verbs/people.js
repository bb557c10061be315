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
  if (pauseOf(view, `user/${name}`)) return act(release, `${call(name)}'s jobs go on.`, hold);
  return act(hold, `${call(name)}'s jobs are on hold. What runs goes on to its end.`, release);
});

/** boost lets somebody's jobs go before everybody's for ten minutes. */
export const boost = can((name) =>
  act({ verb: "boost", user: name, until: Math.round(now()) + 600_000 }, `${call(name)} goes first for 10 minutes.`, { verb: "boost", user: name, until: 0 }));

/** limits asks for the numbers of one person, or with "" of everybody who has none of their own; empty is no limit. */
export const limits = can((name) => {
  const whose = name ? call(name) : "everybody";
  const disk = name ? personOf(view, name).disk_bound : 0;
  const field = (words, value) => el("label", words, el("input", { type: "number", min: 0, value, placeholder: "No limit" }));
  const [queued, running, minutes, files] = [
    field("Jobs in the queue"), field("Jobs running at a time"), field("GPU minutes in 24 hours"), field("Files, in GB", disk ? Math.round(disk / 1e9) : null),
  ];
  const value = (label) => Number(label.querySelector("input").value);
  dialog({
    title: `Limits for ${whose}`, yes: "Save", body: [queued, running, minutes, files],
    do: async () => {
      const set = await act({ verb: "quota", user: name, queued: value(queued), n: value(running), minutes: value(minutes) });
      if (set) act({ verb: "disk", user: name, bytes: value(files) * 1e9 }, `New limits for ${whose}.`);
    },
  });
});

export const block = can((name) => {
  if (personOf(view, name).disabled) return act({ verb: "enable", user: name }, `${call(name)} can sign in again.`, { verb: "disable", user: name });
  return dialog({
    title: `Block ${call(name)}?`, yes: "Block", danger: true,
    do: () => act({ verb: "disable", user: name }, `${call(name)} is blocked.`, { verb: "enable", user: name }),
    body: el("p", "They are signed out at once and can't sign in until you allow it. Their work and their jobs stay."),
  });
});

export const signOut = can((name) =>
  dialog({
    title: `Sign ${call(name)} out everywhere?`, yes: "Sign out", danger: true,
    do: () => act({ verb: "signout", user: name }, `${call(name)} is signed out everywhere.`),
    body: el("p", "Every browser and program of theirs has to sign in again; cards, links and tokens end. The password still works, and their jobs go on."),
  }));

export const lowerHand = can((name) => act({ verb: "hand", user: name }, `${call(name)}'s question is answered.`));

/** workspace opens somebody's ComfyUI to look only, or asks them for it. */
export const workspace = can(async (name) => {
  const answer = await ask({ user: name }, "api/look");
  if (!answer) return;
  if (answer.asked) toast(`${call(name)} is asked whether you may look. You see it at their name when they agree.`);
  else if (!open(answer.url, "_blank", "noopener")) toast(`Opens ${call(name)}'s ComfyUI in a new tab, to look only. ${call(name)} sees that you looked.`);
});

/** toldOfLooks notes that the class was told that it may be looked at, or takes that back. */
export const toldOfLooks = can(() => {
  const [told, ask_] = ["told", "ask"].map((mode) => ({ verb: "looks", mode }));
  if (view.classroom.told) return act(ask_, "From now on you ask before you look.", told);
  return act(told, "You may look into every workspace. Everybody can read that, and each look.", ask_);
});

export const rename = can((name) =>
  dialog({
    title: `Name of ${name}`, yes: "Save",
    body: el("label", "First and last name", el("input", { value: personOf(view, name).title, maxlength: 80, autofocus: true })),
    do: async (box) => {
      const title = box.querySelector("input").value.trim();
      if (await ask({ user: name, title }, "api/rename")) toast(`${name} is ${title || name} now.`);
    },
  }));

export const remove = can((name) => {
  const files = el("input", { type: "checkbox" });
  const open = jobsOf(view, name).length;
  dialog({
    title: `Remove ${call(name)}?`, yes: "Remove", danger: true,
    body: [
      el("p", `${call(name)} can't sign in any more${open ? `, and ${count(open, "job")} of theirs ${open === 1 ? "leaves" : "leave"} the queue` : ""}.`),
      el("label.choice", files, "Delete their files too", el("small", "Workflows, uploads and results. This can't be taken back. Without it they are kept, in case somebody of that name comes again.")),
    ],
    do: async () => {
      if (await ask({ user: name, files: files.checked }, "api/remove")) toast(`${name} is removed${files.checked ? ", with all files" : ". The files are kept"}.`);
    },
  });
});

/** addPeople takes a pasted list of names and ends with their sign-in cards. */
export const addPeople = can(() => {
  const found = el("p.quiet.small", { role: "status" }, "No names yet.");
  const area = el("textarea", { rows: 8, autofocus: true, placeholder: "Mara Lindqvist\nJonas Weber" });
  area.addEventListener("input", () => (found.textContent = `${count(names(area.value).length, "person", "people")} to add.`.replace(/^no/, "No")));
  dialog({
    title: "Add people", yes: "Add and show cards", body: [el("label", "Names, one per line", area), found],
    do: async (box) => {
      const people = names(area.value).map((title) => ({ title }));
      if (!people.length) return (area.focus(), false);
      found.textContent = `Adding ${count(people.length, "person", "people")}.`;
      const [why, answer] = await post({ people }, "api/people");
      if (why) return (toast(why, { bad: true }), false); // what was typed stays
      box.close();
      return showCards(answer.cards);
    },
  });
});
