/** link is a button of the panel that opens a page. */
const link = (words, at, where = "_blank") => ({ key: at, quiet: true, buttons: [{ words, press: () => void open(at, where) }] });

/** pages are the ways to the workshop's other pages. */
export const pages = () => [link("My film", "workshop/film"), link("Help", "workshop/help")];

export const signOut = () => [link("Sign out", "/logout", "_self")];
