// The instructor's list of assistants.
import { el } from "../dom.js";
import { get } from "../feed.js";
import { more, row } from "../parts/card.js";
import { toast } from "../parts/toast.js";
import { showCards } from "./cards.js";
import { ask, operation } from "./do.js";
import { field, openDialog } from "./form.js";

/** @typedef {API.PeopleAssistant} Assistant */

/** @type {(body: object, route: "api/assistants" | "api/assistants/reset") => Promise<boolean>} Requests a sign-in card and shows it. */
async function requestCard(body, route) {
  const answer = await ask(body, route);
  if (answer) showCards(answer.cards);
  return Boolean(answer);
}

/** @type {(box: HTMLElement, name: string) => HTMLInputElement} */
const input = (box, name) => box.querySelector(`[name=${name}]`);

const add = () =>
  openDialog({
    title: "Add an assistant",
    yes: "Add assistant",
    body: [
      field("Name (shown to participants)", "title", { required: true, autofocus: true, maxlength: 80 }),
      field("Username (optional)", "name", { maxlength: 64, placeholder: "Their first name", autocapitalize: "off" }),
    ],
    do: (/** @type {HTMLElement} */ box) =>
      input(box, "title").reportValidity() &&
      requestCard({ title: input(box, "title").value, name: input(box, "name").value.trim() }, "api/assistants"),
  });

/** @type {(assistant: Assistant) => HTMLDialogElement} */
const reset = ({ name, title }) =>
  openDialog({
    title: `Reset the password for ${title}?`,
    yes: "Reset password",
    body: el("p", "They will be signed out, and their current password and card will stop working."),
    do: () => requestCard({ name }, "api/assistants/reset"),
  });

/** @type {(assistant: Assistant) => HTMLDialogElement} */
const remove = ({ name, title }) =>
  openDialog({
    title: `Remove ${title}?`,
    yes: "Remove",
    danger: true,
    body: el("p", "They will be signed out immediately. Their messages, comments and activity log entries are kept."),
    do: async () => Boolean(await ask({ name }, "api/assistants/remove")) && toast(`${title} is no longer an assistant.`),
  });

export const manageAssistants = operation("assistants.list", async () => {
  const [why, { assistants }] = await get("api/assistants");
  if (why) {
    toast(why, { bad: true });
    return;
  }
  /** @type {(next: () => void) => () => void} Closes the list, which the next step makes out of date. */
  const leaveFor = (next) => () => {
    box.close();
    next();
  };
  /** @type {(assistant: Assistant) => HTMLElement} */
  const line = (a) =>
    row(
      a.title,
      a.name,
      more(a.title, [
        { icon: "qr", words: "Reset password", run: leaveFor(() => reset(a)) },
        { icon: "close", words: "Remove", danger: true, run: leaveFor(() => remove(a)) },
      ]),
    );
  const box = openDialog({
    title: "Assistants",
    yes: "Add an assistant",
    no: "Close",
    do: leaveFor(add),
    body: [
      el(
        "p",
        "Assistants sign in to the dashboard under their own name and help run the class. They can't rent GPUs, delete work or change settings.",
      ),
      assistants.length ? el("ul.list", assistants.map(line)) : el("p.quiet", "No assistants yet."),
    ],
  });
});
