import { clockWithZone as clock } from "../../workshop/ui/assets/js/zone.js";

const anHour = 3600_000;
const upper = (s) => `${s[0].toUpperCase()}${s.slice(1)}`;

/** look is the question whether the instructor may look into this ComfyUI, and who did of late. */
export function look({ look: { asked_by: by, asked, until, told, last } }, ask) {
  const answer = (minutes) => () => ask("/workshop/look", { minutes });
  const nothing = "Nothing can be changed that way.";
  const cards = [];
  if (by) {
    cards.push({
      key: `look ${asked}`,
      text: `${upper(by)} asks to look at your ComfyUI: your workflow, queue and pictures. ${nothing}`,
      buttons: [{ words: "Allow for an hour", press: answer(60) }, { words: "No", press: answer(0) }],
    });
  }
  if (told) {
    const text = `The instructor may look at your ComfyUI, as your class was told. ${nothing}`;
    cards.push({ key: `told ${told}`, at: told, text });
  } else if (until > Date.now()) {
    const text = `The instructor may look until ${clock(until)}.`;
    cards.push({ key: "looks", status: true, text, buttons: [{ words: "End this", press: answer(0) }] });
  }
  const [newest] = last;
  if (newest && newest.at > Date.now() - anHour) {
    const what = newest.results ? "results" : "ComfyUI";
    const text = `${upper(newest.actor)} looked at your ${what} at ${clock(newest.at)}.`;
    cards.push({ key: "looked", status: true, at: newest.at, text });
  }
  return cards;
}
