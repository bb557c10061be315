// Prepares the servers' problems and advice for the instructor. The same text serves the command line, so it
// has commands and the names of server roles. Apply this only to the servers' text, never to what people wrote.

/** @type {[RegExp, string][]} An article must precede a role, so that a machine named "gateway" keeps its name. */
const terms = [
  [/\b([Tt]he|[Aa]|[Nn]o|[Ee]ach|[Ee]very) gateway(s?)\b(?![-_/]|\.\w)/g, "$1 web server$2"],
  [/\b([Tt]he|[Aa]|[Nn]o) leader\b(?![-_/]|\.\w)/g, "$1 main server"],
  [/\bvoting server/g, "server"],
  [/\b[Tt]he tailnet/g, "Tailscale"],
  [/\bnot (yet )?replicated\b/g, "not $1copied to a second server"],
];

/** @type {(text: string) => string} */
export const plainWords = (text) => terms.reduce((said, [term, plain]) => said.replace(term, plain), text);

/** @type {[RegExp, string][]} Commands that have a place on the dashboard, or that follow one as an alternative. */
const shortcuts = [
  [/(their (?:limit|storage quota)): \S+ queue quota .*/, "$1, choose Limits in their panel."],
  [/: \S+ config set .*/, ", open Workshop settings."],
  [/,? or run(?: this[^:]*)?:? comfyume-agent .*/, "."],
];

const technical = /comfyume-agent|(^|[\s(])--[a-z]|\b[A-Z]+(_[A-Z]+)+\b|\b(sudo|chmod|chown|systemctl|journalctl|timedatectl|apt-get|nvidia-smi|git lfs|ss -ltnp|leader|gateways?|voters?|quorum|tailnet|Raft|drain(ed|ing)?)\b/;

/**
 * Returns the sentences of some advice that can be followed without a terminal.
 * @param {string} text
 * @returns {{plain: string, complete: boolean}} complete is false if a sentence was left out.
 */
export function splitAdvice(text) {
  const sentences = text.split(/(?<=[.!?])\s+(?=[A-Z])/).map((one) => plainWords(shortcuts.reduce((said, [command, place]) => said.replace(command, place), one)));
  const plain = sentences.filter((one) => !technical.test(one));
  return { plain: plain.join(" "), complete: plain.length === sentences.length };
}
