// Makes the browser's Back button close a full-screen dialog instead of leaving the page.

/** @type {HTMLDialogElement | undefined} The dialog that the newest history entry stands for. */
let current;
let leaving = false; // that entry is being removed
let address = "";

const isOurs = () => Boolean(history.state?.dialog);

function enter() {
  // The state also holds a dashboard tab's sign-in, which a reload needs.
  if (!leaving) history[isOurs() ? "replaceState" : "pushState"]({ ...history.state, dialog: true }, "", address || location.href);
}

addEventListener("popstate", () => {
  const wasLeaving = leaving;
  leaving = false;
  if (wasLeaving && current?.open) enter();
  else if (!isOurs() && current?.open) for (const dialog of [...document.querySelectorAll("dialog")].reverse()) dialog.close(); // and any on top of it
});

/**
 * @param {HTMLDialogElement} dialog An open dialog.
 * @param {string} [fragment] For the address bar, such as "#abc".
 */
export function closeOnBack(dialog, fragment = "") {
  current = dialog;
  address = fragment;
  enter();
  dialog.addEventListener("close", () => {
    if (current !== dialog || leaving || !isOurs()) return;
    leaving = true;
    history.back();
  });
}
