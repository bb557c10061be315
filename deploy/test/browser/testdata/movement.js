// Follows every control in the window from frame to frame, until window.stopWatching is called.
window.watchControls = (/** @type {string} */ exempt) => {
  const controls = "a[href], button, input, select, textarea, summary, [role=button], [role=slider], [role=tab]";
  const moves = new Set();
  let before = new Map(),
    frame = 0;

  /** @type {(node: HTMLElement) => string} Recognises a control that was drawn again. */
  const nameOf = (node) => {
    const owner = node.closest("[id], [data-key]");
    const label = (node.ariaLabel || node.textContent || node.getAttribute("name") || "").trim().slice(0, 60);
    return `${node.localName} "${label}" in ${owner?.id || owner?.getAttribute("data-key")}`;
  };

  const compare = () => {
    const root = [...document.querySelectorAll(":modal")].at(-1) ?? document,
      replaced = [...before].filter(([node]) => !node.isConnected).map(([, place]) => place),
      now = new Map();
    for (const node of root.querySelectorAll(controls)) {
      if (!node.checkVisibility({ visibilityProperty: true }) || (exempt && node.closest(exempt))) continue;
      const box = node.getBoundingClientRect(),
        place = { name: nameOf(node), x: box.x + box.width / 2, y: box.y + box.height / 2 };
      const earlier = before.has(node) ? [before.get(node)] : replaced.filter(({ name }) => name === place.name),
        same = earlier.find(({ x, y }) => Math.hypot(x - place.x, y - place.y) <= 1.5);
      if (earlier.length && !same)
        moves.add(`${place.name} by ${Math.round(place.x - earlier[0].x)}, ${Math.round(place.y - earlier[0].y)} px`);
      if (box.bottom > 0 && box.top < innerHeight && box.right > 0 && box.left < innerWidth)
        now.set(node, { ...(same ?? place), name: place.name });
    }
    before = now;
  };
  const watch = () => {
    compare();
    frame = requestAnimationFrame(watch);
  };

  window.stopWatching = () => {
    cancelAnimationFrame(frame);
    compare();
    return [...moves];
  };
  watch();
  return before.size;
};
