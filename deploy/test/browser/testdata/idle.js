// Limits what an idle page redraws, which takes a tenth of a core per tab without a GPU:
// looping CSS animations play once, and ComfyUI's canvas page gets 15 frames a second.
{
  const sheet = new CSSStyleSheet();
  sheet.insertRule("*, ::before, ::after { animation-iteration-count: 1 !important }");
  document.adoptedStyleSheets.push(sheet);

  const interval = 1000 / 15;
  const request = requestAnimationFrame;
  const cancel = cancelAnimationFrame;
  const pending = new Set();
  let lastId = 0; // Negative, so that it never collides with one of the browser's own.

  window.requestAnimationFrame = (callback) => {
    if (!window.app?.vueAppReady) return request(callback);
    const id = --lastId;
    pending.add(id);
    const run = (time) => pending.delete(id) && callback(time);
    setTimeout(() => request(run), interval - (performance.now() % interval));
    return id;
  };
  window.cancelAnimationFrame = (id) => {
    if (!pending.delete(id)) cancel(id);
  };
}
