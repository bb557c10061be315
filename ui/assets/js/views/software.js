// What GPU machines install, on the page Machines: ComfyUI, and packs of custom nodes.
import { el, parts } from "../dom.js";
import { button } from "../parts/button.js";
import { fill, more, row, section } from "../parts/card.js";
import { pill } from "../parts/pill.js";
import { progress } from "../parts/progress.js";
import { plan, unknown } from "../plan.js";
import { call } from "../verbs/do.js";
import * as verbs from "../verbs/software.js";
import { list, upper } from "../words.js";

const machines = el("ul.list"), packs = el("ul.list"), environments = el("ul.list"), acts = el("div.line");

export const softwareCard = section("ComfyUI on the machines", machines, acts);
export const packsCard = section("Packs of custom nodes", [packs, environments],
  button("Add a pack", { icon: "plus", acts: true, press: verbs.addPack }));

const phases = ["driver", "packages", "share", "download", "python", "unpack", "libraries", "starting", "models", "first job"];

const printed = (t) => t.failed
  && [el("span.sub", `${t.node} printed:`), el("pre.printed", t.lines?.join("\n")), el("span.sub", t.cure)];

function state(t) {
  if (t.failed) return pill("Failed", "bad", { icon: "alert" });
  return t.phase === "ready" ? pill("Ready", "go", { icon: "check" }) : pill("On its way", "hold");
}

function machine(m) {
  const words = [m.version && `ComfyUI ${m.version}`, m.words !== "ready" && upper(m.words), m.left && `about ${m.left} min left`];
  const far = (100 * phases.indexOf(m.phase)) / phases.length;
  return el("li", el("div.grow", el("b", m.node), el("span.sub", words.filter(Boolean).join(" · ") || "Its own ComfyUI"),
    !m.failed && far >= 0 && progress(far, `Setting up ${m.node}`, "hold"), printed(m)), state(m));
}

const states = {
  reading: ["Reading", "none"], unreadable: ["Unreadable", "hold"], approved: ["Approved", "go"],
  declined: ["Declined", "none"], broken: ["Taken out", "bad"],
};

function pack(p) {
  const asked = p.asked_by && `Asked for by ${list(p.asked_by.map(call))}`;
  const words = [asked, upper(p.words.replace("the instructor's", "your").replace("the instructor", "you"))];
  return el("li",
    el("div.grow", el("b", p.name), el("span.sub", words.filter(Boolean).join(" · ")), p.said && el("pre.printed", p.said)),
    p.state === "asked" ? button("Review", { label: `Review ${p.name}`, press: () => verbs.review(p) }) : pill(...states[p.state]),
    more(p.name, [
      p.commit && { words: "What it brings", acts: false, run: () => verbs.review(p) },
      { words: "Read its newest commit", run: () => verbs.readAgain(p) },
      { words: { asked: "Decline", broken: "Dismiss" }[p.state] ?? "Take it out", danger: true, run: () => verbs.removePack(p) },
    ].filter(Boolean)));
}

const pins = (all) => all?.map((p) => `${p.name} ${p.commit.slice(0, 7)}`).join(", ") ?? "no packs";

function environment(e) {
  const changed = pins(e.packs) !== pins(e.before);
  const words = `Has ${pins(e.packs)}.${changed ? ` Before: ${pins(e.before)}.` : ""}`;
  return row(`Environment ${e.name}`, [words, e.on.map((t) => [el("span.sub", `On ${t.node}: ${t.words}`), printed(t)])],
    changed && button("Roll back", { label: `Roll back ${e.name}`, acts: true, press: () => verbs.rollBackPacks(e) }));
}

/** calm counts in minutes, so that a line is not drawn anew each second. */
const calm = (t) => ({ ...t, left: Math.ceil(t.left / 60) });

export function drawSoftware() {
  const { trial, previous } = plan?.software ?? {}, all = plan?.machines ?? [];
  const back = trial ? `End the trial of ${trial}` : previous && `Roll back to ${previous}`;
  softwareCard.hidden = !all.length && !back;
  parts(acts, [
    ["back", back || null, () => button(back, { look: "plain", acts: true, press: verbs.rollBack })],
    ["update", all.some((m) => m.version) || null, () => button("Update", { acts: true, press: verbs.update })],
  ]);
  fill(machines, all.map(calm), "node", machine, "No machine is on.");
  fill(packs, plan?.packs ?? [], "name", pack, unknown || "Nobody has asked for one.");
  fill(environments, plan?.environments.map((e) => ({ ...e, on: e.on.map(calm) })) ?? [], "name", environment);
}
