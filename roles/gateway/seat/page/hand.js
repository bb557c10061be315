let asking = false;

/** hand raises and lowers the participant's hand. */
export function hand(now, ask) {
  const lower = { words: "Lower my hand", press: () => ask("/workshop/hand", { undo: true }) };
  if (now.hand) {
    asking = false;
    return [{ key: "hand", text: `Your hand is up${now.hand.text ? `: ${now.hand.text}` : "."}`, buttons: [lower] }];
  }
  if (!asking) return [{ key: "raise", quiet: true, buttons: [{ words: "Raise hand", press: () => (asking = true) }] }];
  return [{
    key: "ask", text: "The instructor sees your hand, and what you write.", field: "What is it about?",
    buttons: [{ words: "Raise hand", press: (text) => ask("/workshop/hand", { text }) }, { words: "Not now", press: () => (asking = false) }],
  }];
}
