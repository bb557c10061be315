// Replacing or releasing a rented machine.
import { el } from "../dom.js";
import { post } from "../feed.js";
import { named } from "../names.js";
import { order } from "../plan.js";
import { operation } from "./do.js";
import { openDialog } from "./form.js";
import { isContainer, releaseMachine } from "./renting.js";

const verb = "renting/replace";

/** @type {Set<string>} The machines with a request under way, so that a double click sends only one. */
const pending = new Set();

/** @param {string} name */
async function replace(name) {
  const [question, , code] = await post({ verb, name, dry_run: true }, "api/plan");
  if (code !== "quota") return order({ verb, name }); // which also reports any other refusal
  return openDialog({
    title: `Replace ${named(name)}?`,
    yes: "Delete machine",
    no: "Keep waiting",
    danger: true,
    body: el("p", named(question)),
    do: () => order({ verb, name, confirm: true }),
  });
}

/** Orders a replacement. If the faulty machine must be deleted first, it says what could be lost, and asks. */
export const replaceMachine = operation("renting.replace", (/** @type {string} */ name) => {
  if (pending.has(name)) return;
  pending.add(name);
  replace(name).finally(() => pending.delete(name));
});

/** Releases a machine that can't finish its jobs or store their results first, after asking. */
const releaseSilentMachine = operation("renting.release", (/** @type {API.Machine} */ machine) =>
  openDialog({
    title: `Release ${named(machine.rental.name)}?`,
    yes: "Release",
    danger: true,
    body: el(
      "p",
      isContainer(machine)
        ? "This container isn't responding. Stopping it loses "
        : "This machine isn't responding. It will be permanently deleted with everything on its disk, including ",
      "any result that hasn't reached the server. Those jobs will run again, on a new rental if necessary. Stored takes and the shared volume are kept.",
    ),
    do: () => order({ verb: "renting/release", name: machine.rental.name }),
  }),
);

/** @type {(machine: API.Machine) => unknown} */
export const releaseRental = (machine) => (machine.state === "not-responding" ? releaseSilentMachine : releaseMachine)(machine);
