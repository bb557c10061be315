// ComfyUI's version, and packs of custom nodes.
import { el } from "../dom.js";
import { dialog } from "../parts/dialog.js";
import { order } from "../plan.js";
import { bytes, list, upper } from "../words.js";
import { call, can, operation } from "./do.js";

/** named asks for one name, and gives an order with it. */
const named = (title, yes, label, verb, hint) => () => {
  const name = el("input", { required: true, autofocus: true });
  dialog({
    title, yes, body: [el("label", label, name), el("p.quiet", hint)],
    do: () => name.reportValidity() && order({ verb, name: name.value.trim() }),
  });
};

export const update = operation("comfyui.update", named("Update ComfyUI", "Install and test", "Version (a number such as 0.50.0, or “latest”)", "comfyui/update",
  "The new version is installed alongside the current one and tested with a rehearsal. Machines switch to it only if the rehearsal passes."));
export const addPack = operation("packs.request", named("Add a node pack", "Check node pack", "Node pack name, repository link or node name", "pack/ask",
  "The node pack won't be installed until you review and approve it."));

export const rollBack = can(() => order({ verb: "comfyui/rollback" }));
export const readAgain = can((p) => order({ verb: "pack/ask", name: p.name }));
export const removePack = can((p) => order({ verb: "pack/remove", name: p.name }));
export const rollBackPacks = can((e) => order({ verb: "pack/rollback", name: e.name }, () => rollBackPacks(e)));

/** Turns an environment's strict mode on or off, after explaining the trade. */
export const strictMode = can((e) => dialog({
  title: `Strict mode for ${e.name}`, yes: e.strict ? "Turn off" : "Turn on",
  body: [
    el("p", "Strict mode restarts ComfyUI whenever the next job is another participant's, so these node packs can't carry anything over in memory."),
    el("p", "Each restart reloads the models. Jobs that use these node packs wait longer, and you pay for that GPU time."),
  ],
  do: () => order({ verb: "pack/strict", name: e.name, n: e.strict ? 0 : 1 }),
}));

/** review shows what a pack brings, and approves that very commit. */
export function review(p) {
  const into = el("input", { value: p.into, required: true }), open = p.state !== "approved";
  const rows = [
    ["Requested by", list((p.asked_by ?? []).map(call)) || "You"],
    ["Source", `${p.link}, commit ${p.commit.slice(0, 10)}, ${bytes(p.bytes)}`],
    ["Requires", [...(p.requirements ?? []), ...new Set(p.sources?.map((s) => s.requirement).filter(Boolean))].join(", ") || "No Python libraries"],
    p.sources && ["Other repositories", p.sources.map((s) => el("div", `${s.folder ? `Submodule ${s.folder}` : "Requirement"}: ${s.link}, commit ${s.commit.slice(0, 10)}`))],
    p.state === "asked" && ["Library changes", p.changes?.map((line) => el("div", line)) ?? "None"],
    ["Code scan", p.does?.map((line) => el("div", upper(line))) ?? "No risky code found. This scan is not a guarantee."],
    p.unsupported_routes && ["Unsupported web routes", p.unsupported_routes.map((route) => el("div", route))],
    ["Hosts referenced in the code", p.hosts?.join(", ") || "None"],
  ].filter(Boolean);
  dialog({
    title: p.name, wide: true, yes: open && "Approve this commit", no: "Not now",
    body: [
      el("dl.stack.model", rows.map(([name, words]) => el("div", el("dt", el("b", name)), el("dd", words)))),
      open && [el("label", "Environment (node packs used together in a workflow must share an environment)", into),
        p.build && el("p.quiet", "Approving lets GPU machines build its libraries from source and run its install.py, if needed, without network access."),
        el("p.quiet", "A node pack has the same access to the GPU machines as ComfyUI, and can see every job in its environment."),
        el("p.quiet", "Even a trustworthy node pack can keep a result in memory and give it to the next participant. Turn on strict mode for its environment to prevent that.")],
    ],
    do: () => order({ verb: "pack/approve", name: p.name, commit: p.commit, into: into.value }),
  });
}
