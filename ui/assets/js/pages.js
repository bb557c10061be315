// The dashboard's pages, in the order of the navigation.
import { assistant } from "./tab.js";

/**
 * @typedef {object} Page
 * @property {string} key Its address, after the #.
 * @property {string} words
 * @property {string} icon
 * @property {string} about Shown in search results, and searched.
 * @property {"tab" | "setup" | "help"} place Where the navigation lists it.
 * @property {boolean} [instructorOnly] Setup pages always are.
 */

/** @type {Page[]} */
const pages = [
  { key: "class", words: "Class", icon: "wall", place: "tab", about: "Everyone's latest work" },
  { key: "queue", words: "Queue", icon: "list", place: "tab", about: "Running and waiting jobs" },
  { key: "people", words: "People", icon: "people", place: "tab", about: "Participants and sign-in cards" },
  { key: "plan", words: "Plan", icon: "clock", place: "tab", about: "Timetable, costs, course and rehearsal", instructorOnly: true },
  { key: "screening", words: "Screening", icon: "film", place: "tab", about: "Shared takes, comments and the projector" },
  { key: "checklist", words: "Checklist", icon: "check", place: "setup", about: "What is left to set up" },
  { key: "templates", words: "Templates", icon: "flow", place: "setup", about: "Workflows for everyone, and their models" },
  { key: "machines", words: "Machines", icon: "machine", place: "setup", about: "GPUs, servers and software" },
  { key: "connections", words: "Connections", icon: "link", place: "setup", about: "Backups, Verda, tokens and notifications" },
  { key: "storage", words: "Storage", icon: "save", place: "setup", about: "See what uses the disk, and free up space" },
  { key: "activity", words: "Activity", icon: "list", place: "setup", about: "Activity log and system status" },
  { key: "help", words: "Help", icon: "help", place: "help", about: "How to set up and run a class" },
];

/** The pages that whoever is signed in may open. */
export const allowedPages = () => pages.filter((p) => !(assistant && (p.instructorOnly || p.place === "setup")));

/** @type {(key: string) => () => void} Returns a function that opens a page. */
export const opener = (key) => () => {
  location.hash = key;
};
