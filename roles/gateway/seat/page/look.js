import { clockWithZone as clock } from "../../workshop/ui/assets/js/zone.js";

const anHour = 3600_000;
const upper = (s) => `${s[0].toUpperCase()}${s.slice(1)}`;

/** look is the question whether the instructor may look into this ComfyUI, and who did of late. */
export function look({ look: { asked_by: by, asked, until, told, last } }, ask) {
  const answer = (minutes) => () => ask("/workshop/look", { minutes });
  const nothing = "They can't change anything. Recognised API keys are hidden, except inside your files.";
  const cards = [];
  if (by) {
    cards.push({
      key: `look ${asked}`,
      text: `${upper(by)} is asking to view your workspace (your workflow, queue and results). ${nothing}`,
      buttons: [{ words: "Allow for an hour", press: answer(60) }, { words: "Decline", press: answer(0) }],
    });
  }
  if (told) {
    const text = `As announced in class, the instructor can view your workspace. ${nothing}`;
    cards.push({ key: `told ${told}`, at: told, text });
  } else if (until > Date.now()) {
    const text = `The instructor can view your workspace until ${clock(until)}.`;
    cards.push({ key: "looks", status: true, text, buttons: [{ words: "Revoke access", press: answer(0) }] });
  }
  const [newest] = last;
  if (newest && newest.at > Date.now() - anHour) {
    const what = newest.results ? "results" : "workspace";
    const text = `${upper(newest.actor)} viewed your ${what} at ${clock(newest.at)}.`;
    cards.push({ key: "looked", status: true, at: newest.at, text });
  }
  return cards;
}
