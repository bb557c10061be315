// The Software card: the ComfyUI version and node packs that GPU machines install.
import { el, parts } from "../dom.js";
import { named } from "../names.js";
import { guidance } from "../parts/condition.js";
import { button } from "../parts/button.js";
import { fill, folded, more, row, section } from "../parts/card.js";
import { pill } from "../parts/pill.js";
import { progress } from "../parts/progress.js";
import { plan, unknown } from "../plan.js";
import { listGpus } from "../status.js";
import { view } from "../store.js";
import { useRejectedVersion, useTestedVersion } from "../verbs/comfyui-version.js";
import { call } from "../verbs/do.js";
import { switchFrontend } from "../verbs/frontend.js";
import { allowPack, forbidPack } from "../verbs/machines.js";
import * as verbs from "../verbs/software.js";
import { bytes, count, list, upper } from "../words.js";

const machines = el("ul.list"), packs = el("ul.list"), environments = el("ul.list"), acts = el("div.line.wrap");
const release = el("ul.list"), scripts = el("ul.list"), frontends = el("ul.list");

const installationsCard = section("ComfyUI installations", [release, machines], acts);
const frontendCard = section("ComfyUI frontend", frontends);
const scriptsCard = section("Node pack scripts", scripts);
const packsCard = section("Node packs", [packs, environments],
  button("Add a node pack", { icon: "plus", acts: true, press: verbs.addPack }));

export const softwareCard = folded("Software", "ComfyUI version and node packs", [installationsCard, frontendCard, packsCard, scriptsCard]);

const phases = ["driver", "packages", "share", "download", "python", "unpack", "libraries", "starting", "models", "first job"];

const printed = (t) => t.failed
  && [el("span.sub", `Output from ${named(t.node)}:`), el("pre.printed", t.lines?.join("\n")), guidance(t)];

function state(t) {
  if (t.failed) return pill("Failed", "bad", { icon: "alert" });
  return t.phase === "ready" ? pill("Ready", "go", { icon: "check" }) : pill("Setting up");
}

/** @type {(version: string, output?: string[]) => HTMLElement} */
const override = (version, output) => el("div.line", button(`Use ${version} anyway`, { acts: true, press: () => useRejectedVersion(version, output) }));

function machine(m) {
  const rejected = m.failed && m.purpose === "trial" && m.phase === "starting";
  const words = [m.version && `ComfyUI ${m.version}`, m.words !== m.phase && upper(m.words), m.left && `about ${m.left} min left`];
  const far = (100 * phases.indexOf(m.phase)) / phases.length;
  return el("li", el("div.grow", el("b", named(m.node)), el("span.sub", words.filter(Boolean).join(" · ") || "Uses an existing ComfyUI installation"),
    !m.failed && far >= 0 && progress(far, `Setting up ${named(m.node)}`, "go"), printed(m), rejected && override(plan.software.trial, m.lines)), state(m));
}

/**
 * Shows the workshop's version, and why it isn't the newest.
 * @param {API.Release} r
 */
function pinned(r) {
  const facts = [r.commit && `Commit ${r.commit.slice(0, 12)}`, r.locks.length && "Python libraries pinned",
    r.version === r.tested && "Tested version", r.untested && `Newer than the tested version, ${r.tested}`];
  const lost = r.templates && el("details", el("summary", "Templates that need a newer version"), el("pre.printed", r.templates.join("\n")));
  const why = r.fallback && [el("span.sub.wrap", r.fallback), el("pre.printed", r.lines?.join("\n")), lost, guidance(r), r.rejected && override(r.rejected, r.lines)];
  return el("li", el("div.grow", el("b", `Workshop version: ComfyUI ${r.version}`), el("span.sub", facts.filter(Boolean).join(" · ")), why),
    r.fallback && pill("Not the latest version", "hold"));
}

/** @type {(frontend: API.Frontend) => HTMLElement} */
function frontend({ current, wanted, previous, fixed }) {
  const notes = ["The interface that participants use.", fixed && "Only your administrator can change it.", wanted && `ComfyUI asks for ${wanted.version}.`, current.caution];
  const offer = (verb, target) => !fixed && target && button(`${verb} to ${target.version}`, { acts: true, press: () => switchFrontend(target) });
  return row(`Version ${current.version}`, notes.filter(Boolean).join(" "), previous?.version !== wanted?.version && offer("Roll back", previous), offer("Switch", wanted));
}

const states = {
  reading: ["Checking", "none"], unreadable: ["Check failed", "hold"], approved: ["Approved", "go"],
  declined: ["Declined", "none"], broken: ["Disabled", "bad"],
};

// The server's descriptions of these states are addressed to participants.
const descriptions = {
  reading: "Checking the repository…", unreadable: "Couldn't read the repository as a node pack", asked: "Waiting for your review",
  declined: "You declined or removed this node pack", broken: "Disabled because it failed to install or load",
};

function pack(p) {
  const asked = p.asked_by && `Requested by ${list(p.asked_by.map(call))}`;
  const words = [asked, descriptions[p.state] ?? upper(p.words), p.state in descriptions && p.installed && "An earlier commit is installed"];
  return el("li",
    el("div.grow", el("b", p.name), el("span.sub", words.filter(Boolean).join(" · ")), p.said && el("pre.printed", p.said)),
    p.state === "asked" ? button("Review", { label: `Review ${p.name}`, press: () => verbs.review(p) }) : pill(...states[p.state]),
    more(p.name, [
      p.commit && { words: "Details", acts: false, run: () => verbs.review(p) },
      { words: "Check latest commit", run: () => verbs.readAgain(p) },
      { words: { asked: "Decline", broken: "Dismiss" }[p.state] ?? "Remove", danger: true, run: () => verbs.removePack(p) },
    ].filter(Boolean)));
}

const pins = (all) => all?.map((p) => `${p.name} ${p.commit.slice(0, 7)}`).join(", ") ?? "none";

function environment(e) {
  const changed = pins(e.packs) !== pins(e.before);
  const words = `Node packs: ${pins(e.packs)}.${changed ? ` Previously: ${pins(e.before)}.` : ""}${e.strict ? " Restarts between participants." : ""}`;
  return row(`Environment: ${e.name}`, [words, e.on.map((t) => [el("span.sub", `On ${named(t.node)}: ${t.words}`), printed(t)])],
    e.packs && button(`Strict mode: ${e.strict ? "on" : "off"}`, { label: `Strict mode for ${e.name}`, look: "plain", acts: true, press: () => verbs.strictMode(e) }),
    changed && button("Roll back", { label: `Roll back ${e.name}`, acts: true, press: () => verbs.rollBackPacks(e) }));
}

/** calm counts in minutes, so that a line is not drawn anew each second. */
const calm = (t) => ({ ...t, left: Math.ceil(t.left / 60) });

function script(p) {
  const state = p.since ? pill(p.given ? "Allowed" : "Blocked", p.given ? "go" : "none") : pill("Needs review", "hold");
  const form = (f) => el("span.sub.line.wrap", `${p.given && !f.given ? "Different version, not yet allowed: " : ""}${count(f.files, "file")}, ${bytes(f.bytes)}, on ${listGpus(view, f.workers) || "a previous GPU"}`,
    !f.given && button("Allow", { label: `Allow ${p.name}`, acts: true, press: () => allowPack(p, f) }));
  return el("li", el("div.grow", el("b", p.name), p.forms.map(form)), state,
    (p.given || !p.since) && button("Block", { label: `Block ${p.name}`, acts: true, press: () => forbidPack(p) }));
}

export function drawSoftware() {
  frontendCard.hidden = !view.frontend.current;
  parts(frontends, [["frontend", view.frontend.current ? view.frontend : null, frontend]]);
  fill(scripts, view.packs, "name", script, "");
  scriptsCard.hidden = !view.packs.length;
  const { trial, previous } = plan?.software ?? {}, { version, tested, untested, rollback = !tested && previous } = plan?.release ?? {}, all = plan?.machines ?? [];
  const back = trial ? `Stop testing ${trial}` : rollback && rollback !== tested && `Roll back to ${rollback}`;
  const toTested = version && tested && version !== tested && `${untested || rollback === tested ? "Roll back" : "Switch"} to ${tested} (tested)`;
  const chosen = plan?.release?.version ? [plan.release] : [];
  release.hidden = !chosen.length;
  fill(release, chosen, "version", pinned);
  parts(acts, [
    ["back", back || null, () => button(back, { look: "plain", acts: true, press: verbs.rollBack })],
    ["tested", toTested || null, () => button(toTested, { look: "plain", acts: true, press: () => useTestedVersion(tested) })],
    ["update", all.some((m) => m.version) || null, () => button("Update", { acts: true, press: verbs.update })],
  ]);
  fill(machines, all.map(calm), "node", machine, unknown || "GPU machines that install their own ComfyUI will appear here.");
  const installed = new Set(plan?.environments.flatMap((e) => e.packs ?? []).map((p) => p.name));
  fill(packs, (plan?.packs ?? []).map((p) => ({ ...p, installed: installed.has(p.name) })), "name", pack, unknown || "No node packs requested yet.");
  fill(environments, plan?.environments.map((e) => ({ ...e, on: e.on.map(calm) })) ?? [], "name", environment);
}
