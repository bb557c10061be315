// What all verbs share. A verb asks the node, says what became of it and offers a way back; only what cannot be taken
// back asks first. The page shows the change when the node does, not before.
import { post } from "../feed.js";
import { toast } from "../parts/toast.js";
import { forAssistants } from "../permissions.js";
import { shortName } from "../status.js";
import { view } from "../store.js";
import { assistant } from "../tab.js";
import { list } from "../words.js";

/** can wraps a verb: while the page is read-only it says why instead. Keys and the palette pass every button. */
export const can =
  (verb) =>
  (...args) => {
    const why = document.body.dataset.readonly;
    return why ? toast(why, { bad: true }) : verb(...args);
  };

/** @type {(name: API.Operation) => { instructorOnly: boolean }} Buttons, menus and the palette hide a verb with this mark from assistants. */
export const markFor = (name) => ({ instructorOnly: !forAssistants.has(name) });

/**
 * operation is can for a verb that leads to an operation of the admin API, which decides whether assistants get it.
 * @template {(...args: any[]) => any} F
 * @param {API.Operation} name
 * @param {F} verb
 * @returns {F}
 */
export const operation = (name, verb) =>
  Object.assign(/** @type {F} */ (can((...args) => (assistant && !forAssistants.has(name) ? toast("Assistants can't do this. Ask the instructor.", { bad: true }) : verb(...args)))), markFor(name));

/** forPerson binds a verb to a person and keeps its instructorOnly mark. */
export const forPerson = (verb, name) => Object.assign(() => verb(name), verb);

/**
 * ask sends something and returns what was answered, null if it was refused: then the reason has been shown.
 * @template {keyof API.Post} [Route="api/do"]
 * @param {API.Post[Route]["request"]} body
 * @param {Route} [to]
 * @returns {Promise<API.Post[Route]["reply"] | null>}
 */
export async function ask(body, to) {
  const [why, answer] = await post(body, to);
  if (why) toast(why, { bad: true });
  return why ? null : answer;
}

/**
 * act does one action, says so in words, and takes it back with the actions of undo.
 * @param {API.Post["api/do"]["request"]} action
 * @param {string} [words]
 * @param {API.Post["api/do"]["request"]} [undo]
 */
export async function act(action, words, undo) {
  const answer = await ask(action);
  if (answer && words) toast(words, { undo: undo && (() => act(undo, "Undone.")) });
  return Boolean(answer);
}

/** call is how one speaks of somebody: their first name, or more if two have that. */
export const call = (name) => shortName(view, name);

/** everybody is whom a message goes to, in words. */
export const everybody = (names) => (names?.length ? list(names.map(call)) : "everyone");
