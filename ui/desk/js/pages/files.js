// My files. The server renders the list as a plain form; this adds the navigation, Select all and a confirmation.
import { dialog, el } from "../parts/dom.js";
import { frame } from "../parts/frame.js";
import { count } from "../parts/words.js";

/** The dialog helper has no types, and most of its options may be left out. */
const openDialog = /** @type {(options: object) => void} */ (dialog);

/** @param {HTMLFormElement} form */
function enhance(form) {
  const [all, ...boxes] = form.querySelectorAll("input");
  const remove = /** @type {HTMLButtonElement} */ (form.querySelector("button"));
  const selected = () => boxes.filter((box) => box.checked).length;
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
  form.addEventListener("submit", (e) => {
    e.preventDefault();
    openDialog({
      title: `Delete ${count(selected(), "file")}?`,
      yes: "Delete permanently",
      danger: true,
      do: () => form.submit(),
      body: [
        el("p", "This can't be undone. Deleted results also disappear from Film, even if they're starred or shared."),
        form.querySelector("[data-in-cut]:checked") && el("p", "This includes footage in your cut, which will be left with a gap."),
      ],
    });
  });
  all.parentElement?.removeAttribute("hidden");
  update();
}

frame("My files");
for (const form of document.forms) enhance(form);
