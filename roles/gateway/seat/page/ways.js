const ways = [
  ["My desk", "workshop/desk"], ["My takes", "workshop/takes"], ["Help", "workshop/help"],
  ["Sign out", "/logout", "_self"],
];

/** pages are the ways to the workshop's other pages. */
export const pages = () => ways.map(([words, at, where = "_blank"]) => {
  const go = { words, press: () => void open(at, where) };
  return { key: at, quiet: true, buttons: [go] };
});
