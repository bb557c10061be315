// Our own icons: strokes on a grid of 16.

const paths = {
  alert: "M8 2l6.5 11.5h-13zM8 6.5v3M8 11.5v.01",
  back: "M10 3.5L5.5 8l4.5 4.5",
  bin: "M2.5 4.5h11M6 4.5v-2h4v2M4 4.5l.7 9h6.6l.7-9M6.7 7v4M9.3 7v4",
  block: "M8 2a6 6 0 100 12A6 6 0 008 2zM3.8 3.8l8.4 8.4",
  bolt: "M9 1.5L3.5 9H8l-1 5.5L12.5 7H8z",
  check: "M3 8.5L6.5 12 13 4.5",
  clock: "M8 2a6 6 0 100 12A6 6 0 008 2zM8 4.8V8l2.3 1.5",
  close: "M4 4l8 8M12 4l-8 8",
  compare: "M8 1.5v13M2 4h4v8H2zM10 4h4v8h-4z",
  copy: "M5.5 5.5h8v8h-8zM10.5 5.5v-3h-8v8h3",
  cut: "M4 2.5a1.8 1.8 0 100 3.6 1.8 1.8 0 000-3.6zM4 9.9a1.8 1.8 0 100 3.6 1.8 1.8 0 000-3.6zM5.5 5.4L14 12M5.5 10.6L14 4",
  desk: "M2 7l6-5 6 5v7H9.8v-4H6.2v4H2z",
  down: "M4.5 6.5L8 10l3.5-3.5",
  eye: "M1.5 8S4 3.7 8 3.7 14.5 8 14.5 8 12 12.3 8 12.3 1.5 8 1.5 8zM8 6.2a1.8 1.8 0 100 3.6 1.8 1.8 0 000-3.6z",
  film: "M2 3.5h12v9H2zM5 3.5v9M11 3.5v9M2 8h3M11 8h3",
  flip: "M2 5h9v8H2zM5 5V3h9v8h-3",
  flow: "M2 3h4.5v3.5H2zM9.5 9.5H14V13H9.5zM6.5 4.8h2c1 0 1 .7 1 1.5v3c0 1 .5 2 0 2",
  front: "M3 2.5h10M8 13.5V6M4.8 9L8 5.8 11.2 9",
  full: "M2 6V2h4M10 2h4v4M14 10v4h-4M6 14H2v-4",
  gauge: "M2.5 12a6 6 0 1111 0M8 10.5l2.6-4",
  grip: "M6 4v.01M6 8v.01M6 12v.01M10 4v.01M10 8v.01M10 12v.01",
  hand:
    "M4.5 9V4.6a1 1 0 012 0V7.5v-4a1 1 0 012 0v4-3.2a1 1 0 012 0V8 6.2a1 1 0 012 0v3.6c0 2.6-1.7 4.2-4 4.2-2.2 0-3-.9" +
    "-4-2.6L3 9.2c-.5-1 .7-1.6 1.5-.2z",
  help: "M8 14A6 6 0 1 0 8 2a6 6 0 0 0 0 12zM6.3 6.5c0-2.3 3.5-2.2 3.5 0 0 1.4-1.8 1.4-1.8 2.8M8 11.5h.01",
  key: "M5.5 10.5a3 3 0 1 0 0-6 3 3 0 0 0 0 6zM8.3 8H14v2.5M11.5 8v2",
  keyboard: "M1.5 4h13v8h-13zM4 6.7h.01M6.7 6.7h.01M9.3 6.7h.01M12 6.7h.01M5 9.5h6",
  inbox: "M2 9l2-6h8l2 6v4H2zM2 9h3.5l1 1.5h3l1-1.5H14",
  leave: "M6.5 2.5H3v11h3.5M7 8h7M11 5l3 3-3 3",
  link: "M6.5 9.5l3-3M7 4.5l1.6-1.6a3.1 3.1 0 014.4 4.4L11.5 9M9 11.5l-1.6 1.6A3.1 3.1 0 013 8.7L4.5 7",
  list: "M2.5 4h11M2.5 8h11M2.5 12h7",
  loop: "M4 4.5h7a2.5 2.5 0 0 1 2.5 2.5M12 11.5H5A2.5 2.5 0 0 1 2.5 9M6 2.5 4 4.5l2 2M10 9.5l2 2-2 2",
  machine: "M2.5 3h11v4h-11zM2.5 9h11v4h-11zM5 5v.01M5 11v.01",
  more: "M3.5 8v.01M8 8v.01M12.5 8v.01",
  muted: "M2 6h2.5L8 3v10l-3.5-3H2zM10.8 6.2l3.6 3.6M14.4 6.2l-3.6 3.6",
  next: "M6 3.5L10.5 8 6 12.5",
  pause: "M5.5 3.5v9M10.5 3.5v9",
  people:
    "M6 7.5a2.5 2.5 0 100-5 2.5 2.5 0 000 5zM1.5 13.5c0-2.5 2-4 4.5-4s4.5 1.5 4.5 4M11 2.8a2.3 2.3 0 010 4.4" +
    "M12 9.7c1.6.5 2.5 1.9 2.5 3.8",
  picture: "M2 3h12v10H2zM2 11l3.5-3.5L9 11l2-2 3 3M10.8 6h.01",
  play: "M5 3.3v9.4L12.5 8z",
  plus: "M8 3v10M3 8h10",
  print: "M4.5 6V2.5h7V6M4.5 11h-2V6h11v5h-2M4.5 9.5h7v4h-7z",
  qr: "M2.5 2.5h4v4h-4zM9.5 2.5h4v4h-4zM2.5 9.5h4v4h-4zM9.5 9.5h1.5v1.5M13.5 9.5v4h-4",
  redo: "M10.5 3l3 3-3 3M13.5 6H6a3.5 3.5 0 000 7h3",
  retry: "M13 8a5 5 0 11-1.5-3.5L13 6M13 2.5V6H9.5",
  save: "M8 2v8M4.5 7 8 10.5 11.5 7M2.5 13.5h11",
  say: "M2.5 3h11v8H7.5l-3.5 2.5V11H2.5z",
  search: "M7 2.5a4.5 4.5 0 100 9 4.5 4.5 0 000-9zM10.5 10.5l3 3",
  send: "M14 2L7 9M14 2L9.5 14 7 9 2 6.5z",
  settings: "M2.5 4.5h6M11.5 4.5h2M2.5 11.5h2M7.5 11.5h6M10 3v3M6 10v3",
  side: "M2 4h5.5v8H2zM8.5 4H14v8H8.5z",
  sound: "M2 6.5v3M5 4.5v7M8 2.5v11M11 5v6M14 6.8v2.4",
  star: "M8 1.8l1.9 3.9 4.3.6-3.1 3 .7 4.3L8 11.6l-3.8 2 .7-4.3-3.1-3 4.3-.6z",
  undo: "M5.5 3l-3 3 3 3M2.5 6H10a3.5 3.5 0 010 7H7",
  up: "M3 10l5-5 5 5",
  volume: "M2 6h2.5L8 3v10l-3.5-3H2zM10.5 6a3 3 0 010 4M12.3 4a5.8 5.8 0 010 8",
  wall: "M2.5 3h4.5v4H2.5zM9 3h4.5v4H9zM2.5 9h4.5v4H2.5zM9 9h4.5v4H9z",
  wipe: "M2 3h12v10H2zM8 1v14M5.5 6.5 4 8l1.5 1.5M10.5 6.5 12 8l-1.5 1.5",
};

/** icon is a picture beside words; a button that has only an icon gets its name from aria-label. */
export function icon(name) {
  const ns = "http://www.w3.org/2000/svg";
  const svg = document.createElementNS(ns, "svg");
  svg.setAttribute("class", "icon");
  svg.setAttribute("viewBox", "0 0 16 16");
  svg.setAttribute("aria-hidden", "true");
  svg.dataset.icon = name;
  const path = document.createElementNS(ns, "path");
  path.setAttribute("d", paths[name] ?? paths.more);
  svg.append(path);
  return svg;
}
