// Adding and removing a standby, and its spare address.
import { el } from "../dom.js";
import { copyable, dialog } from "../parts/dialog.js";
import { toast } from "../parts/toast.js";
import { view } from "../store.js";
import { bytes, clock } from "../words.js";
import { ask, operation } from "./do.js";
import { forget } from "./machines.js";

const consent =
  "The address is public, but shows only a status page until you take over. After that, participants' files are processed on your own computer and use its internet connection. It relies on Tailscale Funnel, which we have tried only on a test tailnet, so test it before class: stop the server, then take over on the standby.";

/** @type {(on: boolean) => Promise<boolean>} */
const saveSpare = async (on) => Boolean(await ask({ key: "spare-address", value: on ? "on" : "off" }, "api/settings"));

/** @type {() => unknown} */
export const addStandby = operation("standby.add", () => {
  const spare = el("input", { type: "checkbox", checked: view.standbys.some((s) => s.spare_on) });
  const stored = Math.max(0, ...view.nodes.map((n) => (n.space?.keeper ? n.space.bytes : 0)));
  dialog({
    title: "Add a standby",
    yes: "Create command",
    body: [
      el("p", "A standby is a Mac or Linux computer that can continue the class if the server is lost."),
      el(
        "p",
        `It stores everyone's work and the workshop's keys, so only use a computer that you control. It needs about ${bytes(stored + 2e9)} now, and more as people add takes.`,
      ),
      el("label.inline", spare, "Keep a spare address open for participants"),
      el("p.quiet", consent),
    ],
    do: async (box) => {
      const made = await ask({}, "api/standby/invite");
      if (!made || !(await saveSpare(spare.checked))) return false;
      box.addEventListener("close", () => showCommand(made));
      return true;
    },
  });
});

/** @param {API.Post["api/standby/invite"]["reply"]} made */
function showCommand(made) {
  dialog({
    title: "Run this command on the standby",
    wide: true,
    yes: null,
    body: [
      (made.notes ?? []).map((note) => el("p.trouble", { "data-tone": "hold" }, note)),
      el("p", "Paste it into Terminal on that computer, then follow its progress under Setup > Machines."),
      copyable(made.command, "Command", toast),
      el(
        "p.quiet",
        `Don't share it: it gives full access to the workshop. It works for one computer, until ${clock(Date.parse(made.expires))}.`,
      ),
    ],
  });
}

/** @type {(on: boolean) => unknown} */
export const switchSpare = operation("settings.set", (on) => {
  const loss = view.head.taken_over
    ? "The class is using this address. Everyone on it will be disconnected, and rented GPUs will keep billing."
    : "Participants won't be able to connect after a takeover. Turning it back on can take ten minutes.";
  dialog({
    title: `Turn ${on ? "on" : "off"} the spare address?`,
    yes: on ? "Turn on" : "Turn off",
    danger: !on,
    body: el("p", on ? consent : loss),
    do: () => saveSpare(on),
  });
});

const uninstall =
  'if [ "$(uname)" = Darwin ]; then launchctl bootout gui/$(id -u)/net.comfyume.agent; rm ~/Library/LaunchAgents/net.comfyume.agent.plist; else sudo systemctl disable --now comfyume; fi';

/** @type {(id: string) => unknown} A standby that is still installed would rejoin when it wakes. */
export const removeStandby = operation("standby.add", (id) => {
  const machine = () => view.nodes.find((n) => n.id === id);
  if (machine().leader) return toast("This standby is running the class. Hand the class back first.", { bad: true });
  return dialog({
    title: `Remove ${machine().name}`,
    yes: "Continue",
    body: [
      el("p", "First run this command on it, so that it stops and doesn't rejoin."),
      copyable(uninstall, "Command", toast),
      el(
        "p.quiet",
        "Its copy of everyone's work and the keys stays in its state folder (usually ~/.comfyume-standby or /var/lib/comfyume) until you delete that. Also remove it in the Tailscale admin console.",
      ),
    ],
    do: (box) => {
      const running = machine()?.state === "alive";
      if (running) toast("It is still running. Run the command first.", { bad: true });
      else box.addEventListener("close", () => machine() && forget(machine()));
      return !running;
    },
  });
});
