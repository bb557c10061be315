let asking = false;

/** hand raises and lowers the participant's hand. */
export function hand(now, ask) {
  const lower = { words: "Lower hand", press: () => ask("/workshop/hand", { undo: true }) };
  if (now.hand) {
    asking = false;
    return [{ key: "hand", status: true, label: "Hand raised", text: `Your hand is raised${now.hand.text ? `: ${now.hand.text}` : "."}`, buttons: [lower] }];
  }
  if (now.course?.read_only) return [];
  if (!asking) return [{ key: "raise", quiet: true, buttons: [{ words: "Raise hand", press: () => (asking = true) }] }];
  return [{
    key: "ask", urgent: true, text: "Your instructor and assistants will see your raised hand and your message.", field: "What do you need help with?",
    buttons: [{ words: "Raise hand", press: (text) => ask("/workshop/hand", { text }) }, { words: "Cancel", press: () => (asking = false) }],
  }];
}
