// Browsers drop a click if its element is replaced or moved between the press and the release.
// Updates from the server therefore wait for the click. It has no imports, because ComfyUI's panel serves it too.

/** The longest wait, in milliseconds. A native menu can take the release without telling the page. */
const maxWait = 1000;

/** @type {Promise<void>} */
let released = Promise.resolve();
/** @type {(() => void) | null} */
let release = null;
let timer = 0;

/** @type {() => Promise<void>} Resolves once no click is in progress. Callers resume in the order that they called. */
export const pointerReleased = () => released;

/** @param {number} delay in milliseconds */
function releaseAfter(delay) {
  clearTimeout(timer);
  timer = setTimeout(() => {
    release?.();
    release = null;
  }, delay);
}

function press() {
  if (!release) released = new Promise((resolve) => (release = resolve));
  releaseAfter(maxWait);
}

addEventListener("pointerdown", press, true);

// The click event follows pointerup, so a timer lets it run first.
for (const type of ["pointerup", "pointercancel"]) addEventListener(type, () => releaseAfter(0), true);

// Space clicks the focused control when the key is released. A held key must not extend the wait.
addEventListener("keydown", (event) => event.key === " " && !event.repeat && press(), true);
addEventListener("keyup", (event) => event.key === " " && releaseAfter(0), true);

/**
 * Makes a double click do what one click does: if either click is on a button or a link, the second is dropped.
 * A button marked data-repeats, such as Next, can still be clicked quickly.
 * @param {string} [area] A selector for our part of the page.
 */
export function ignoreRepeatedClicks(area = "body") {
  let first = "";
  const check = (/** @type {MouseEvent} */ event) => {
    const control = /** @type {Element} */ (event.target).closest?.(`${area} :is(button, a)`),
      name = control ? `<${control.getAttribute("aria-label") ?? control.textContent}>` : ""; // A redrawn button is another element.
    if (event.detail === 1) first = name;
    if (event.detail < 2 || !(name || first) || (name === first && control.hasAttribute("data-repeats"))) return;
    event.preventDefault();
    event.stopImmediatePropagation();
  };
  addEventListener("click", check, { capture: true });
}
