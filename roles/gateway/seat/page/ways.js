import { filmAddress } from "./destination.js";
import { openSignOut } from "./shared-browser.js";

/** link is a button of the panel that opens a page. */
const link = (words, at, press = () => open(at)) => ({ key: at, quiet: true, buttons: [{ words, press }] });

/** pages are the ways to the workshop's other pages. */
export const pages = () => [link("My film", "workshop/film", () => open(filmAddress())), link("Help", "workshop/help?for=comfyui")];

export const signOut = () => [link("Sign out", "/logout", openSignOut)];
