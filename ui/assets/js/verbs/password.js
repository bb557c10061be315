// Changing the instructor's password.
import { el } from "../dom.js";
import { toast } from "../parts/toast.js";
import { ask, operation } from "./do.js";
import { field, openDialog } from "./form.js";

/** @type {(box: HTMLElement) => Promise<boolean>} */
async function save(box) {
  const inputs = [...box.querySelectorAll("input")];
  if (!inputs.every((input) => input.reportValidity())) return false;
  const [current, password, again] = inputs.map((input) => input.value);
  if (password !== again) {
    toast("The new passwords don't match.", { bad: true });
    return false;
  }
  if (!(await ask({ current, password }, "api/password"))) return false;
  toast("Password changed.");
  return true;
}

const secret = { type: "password", required: true, autocomplete: "new-password" };

export const changePassword = operation("instructor.change-password", () =>
  openDialog({
    title: "Change your password",
    yes: "Save password",
    do: save,
    body: [
      field("Current password", "current", { ...secret, autocomplete: "current-password", autofocus: true }),
      field("New password (at least 12 characters)", "password", secret),
      field("Confirm new password", "again", secret),
      el(
        "p.quiet",
        "This signs you out of the dashboard and My ComfyUI on every device, and revokes your API tokens. Participants aren't affected.",
      ),
    ],
  }),
);
