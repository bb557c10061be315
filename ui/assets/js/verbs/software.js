// ComfyUI's version, and packs of custom nodes.
import { el } from "../dom.js";
import { dialog } from "../parts/dialog.js";
import { order } from "../plan.js";
import { bytes, list, upper } from "../words.js";
import { call, can } from "./do.js";

/** named asks for one name, and gives an order with it. */
const named = (title, yes, label, verb, hint) => can(() => {
  const name = el("input", { required: true, autofocus: true });
  dialog({
    title, yes, body: [el("label", label, name), el("p.quiet", hint)],
    do: () => name.reportValidity() && order(verb, { name: name.value.trim() }),
  });
});

export const update = named("Update ComfyUI", "Try it", "Release, such as 0.29.0", "comfyui/update",
  "It is installed beside the one that runs, and rehearsed. Machines switch only if it passes.");
export const addPack = named("Add a pack", "Read it", "Its name, one of its nodes, or its link", "pack/ask",
  "Nothing is installed until you have seen what it brings.");

export const rollBack = can(() => order("comfyui/rollback"));
export const readAgain = can((p) => order("pack/ask", { name: p.name }));
export const removePack = can((p) => order("pack/remove", { name: p.name }));
export const rollBackPacks = can((e) => order("pack/rollback", { name: e.name }, () => rollBackPacks(e)));

/** review shows what a pack brings, and approves that very commit. */
export function review(p) {
  const into = el("input", { value: p.into, required: true }), open = p.state !== "approved";
  const rows = [
    ["Asked for by", list((p.asked_by ?? []).map(call)) || "You"],
    ["From", `${p.link}, commit ${p.commit.slice(0, 10)}, ${bytes(p.bytes)}`],
    ["Requires", p.requirements?.join(", ") || "No libraries"],
    p.state === "asked" && ["Libraries", p.changes?.map((line) => el("div", line)) ?? "Nothing changes"],
    ["Its code", p.does?.map((line) => el("div", upper(line))) ?? "Nothing stood out, which proves nothing"],
    ["Hosts that it names", p.hosts?.join(", ") || "None"],
  ].filter(Boolean);
  dialog({
    title: p.name, wide: true, yes: open && "Approve this commit", no: "Not now",
    body: [
      el("dl.stack.model", rows.map(([name, words]) => el("div", el("dt", el("b", name)), el("dd", words)))),
      open && [el("label", "Environment: packs in the same one can be used in one workflow", into),
        el("p.quiet", "It can do whatever ComfyUI can on the GPU machines, and sees the jobs of its environment.")],
    ],
    do: () => order("pack/approve", { name: p.name, commit: p.commit, into: into.value }),
  });
}
