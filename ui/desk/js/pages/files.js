// My files. The server renders the list as a plain form; this adds the navigation, Select all and a confirmation.
import { dialog, el } from "../parts/dom.js";
import { warningsOf } from "../parts/film-list.js";
import { frame } from "../parts/frame.js";
import { filmID, get } from "../parts/gate.js";
import { count } from "../parts/words.js";

/** The dialog helper has no types, and most of its options may be left out. */
const openDialog = /** @type {(options: object) => void} */ (dialog);

/** @param {HTMLFormElement} form */
function enhance(form) {
  const [all, ...boxes] = form.querySelectorAll("input");
  const remove = /** @type {HTMLButtonElement} */ (form.querySelector("button"));
  const selected = () => boxes.filter((box) => box.checked).length;
  const selectedIDs = () => boxes.flatMap((box) => (box.checked && box.dataset.id) || []).join();
  const update = () => {
    const n = selected();
    all.checked = n === boxes.length;
    all.indeterminate = n > 0 && !all.checked;
    remove.disabled = n === 0;
    remove.textContent = n ? `Delete ${count(n, "file")}` : "Delete selected files";
  };
  all.addEventListener("change", () => {
    for (const box of boxes) box.checked = all.checked;
  });
  form.addEventListener("change", update);
  addEventListener("pageshow", update); // Back restores the selection
  form.addEventListener("submit", async (e) => {
    e.preventDefault();
    const ids = selectedIDs(),
      found = ids && (await get(`dependents?takes=${ids}`).catch(() => null));
    if (!selected() || ids !== selectedIDs() || document.querySelector("dialog.dialog[open]")) return; // changed or pressed again meanwhile
    const warnings = ids ? warningsOf(found, "file", selected() === 1, filmID() || "first") : [];
    openDialog({
      title: `Delete ${count(selected(), "file")}?`,
      yes: "Delete permanently",
      danger: true,
      do: () => form.submit(),
      body: [
        el("p", "This can't be undone. Deleted results also disappear from Film, even if they're starred or shared."),
        ...warnings.map((warning) => el("p", warning)),
      ],
    });
  });
  all.parentElement?.removeAttribute("hidden");
  update();
}

frame("My files");
for (const form of document.forms) enhance(form);
