// Light, dark or like the system. It is remembered in this page's entry of the history, as the sign-in is: other pages
// of this address write into the browser's storage.

let chosen = history.state?.theme ?? "";

/** theme is "light", "dark" or "" for the system's; the tokens do the rest. */
export function theme(name) {
  chosen = name;
  if (name) document.documentElement.dataset.theme = name;
  else delete document.documentElement.dataset.theme;
  keep();
}

/** themeNow is what was chosen. */
export const themeNow = () => chosen;

const keep = () => history.replaceState({ ...history.state, theme: chosen }, "");

if (chosen) theme(chosen);
addEventListener("hashchange", keep); // another entry of the history
