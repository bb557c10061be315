// Finds a page's buttons and records what clicking one does. Requests that would change something are answered
// here, so every click meets the same workshop.
globalThis.watchButtons = (root, reply) => {
  const controls = "button:not([data-repeats]), a.button, a[download], input[type=checkbox]",
    harmless = /^\/admin\/api\/playback|^\/user\d+\/api\/(userdata|settings(?!\/Workshop))/, // A player's ticket, and ComfyUI's own requests.
    toastTime = 4000, // milliseconds; longer timers never fire, so toasts stay
    address = location.href,
    state = history.state,
    { fetch, setTimeout } = window;
  const all = (selector) => [...document.querySelectorAll(selector)];
  const frame = () => new Promise((resume) => requestAnimationFrame(() => setTimeout(resume)));
  let sent = [],
    opened = [],
    dialogs = [],
    inFlight = 0,
    requests = 0,
    link = Promise.withResolvers();
  link.resolve();

  window.fetch = async (url, options) => {
    const { pathname } = new URL(url, location.href),
      isChange = (options?.method ?? "GET") !== "GET" && !harmless.test(pathname);
    if (isChange) sent.push(`${options.method} ${pathname}`);
    inFlight++;
    requests++;
    try {
      await link.promise;
      return isChange ? Response.json(reply) : await fetch(url, options);
    } finally {
      inFlight--;
    }
  };
  window.setTimeout = (run, delay, ...more) => (delay >= toastTime ? 0 : setTimeout(run, delay, ...more));
  window.open = (url) => opened.push(String(url).split("?")[0]);
  window.print = () => opened.push("Print");
  window.navigation.addEventListener("navigate", (event) => {
    if (event.destination.sameDocument) return;
    event.preventDefault();
    if (event.formData) sent.push(`POST ${new URL(event.destination.url).pathname}`);
    else if (event.downloadRequest !== null) opened.push("a download");
  });
  addEventListener("click", (event) => {
    if (event.defaultPrevented || !event.target.closest("a[target], input[type=file]")) return;
    event.preventDefault();
    opened.push("a window");
  });

  const textOf = (node) => (node?.ariaLabel ?? node?.textContent ?? "").trim().replace(/\s+/g, " ").replace(/\d+/g, "N").slice(0, 60);
  const titleOf = (dialog) => textOf(dialog.querySelector("h1, h2") ?? dialog);

  /** Buttons of one kind have the same name, so each is tried only once. */
  function nameOf(control) {
    const label = control.matches("input") ? `checkbox ${textOf(control.closest("label") ?? control)}` : textOf(control);
    if (control.matches("[data-official]")) return "an official template";
    if (control.matches("[data-yes]")) return `${titleOf(control.closest("dialog"))}: ${label}`;
    if (root !== "body") return `${control.closest("li") ? "panel's inbox" : "panel's bar"}: ${label}`;
    const place = control.closest("[role=menu], dialog, #panel, #inbox, #toasts, main");
    if (place?.matches("main")) return `${location.pathname.split("/").pop()}${location.hash}: ${label}`;
    return `${place?.id || place?.role || place?.localName || "header"}: ${label}`;
  }

  function visible() {
    const scope = all("[role=menu]:popover-open").at(-1) ?? all("dialog:modal").at(-1) ?? document.querySelector(root);
    for (const fold of scope.querySelectorAll("details")) fold.open = true;
    return [...scope.querySelectorAll(controls)].filter(
      (one) => one.checkVisibility({ visibilityProperty: true }) && !one.disabled && one.ariaDisabled !== "true",
    );
  }

  /** Fills in the form around a button, which might otherwise have nothing to send. */
  function find(name) {
    const control = visible().find((one) => nameOf(one) === name);
    for (const field of control?.closest("dialog.dialog, form, li, .comment-form")?.querySelectorAll("textarea, input") ?? []) {
      const sample = { text: "Sample", textarea: "Sample", password: "sample-password", number: "1", url: "https://example.invalid/a" }[
        field.type
      ];
      if (!sample || field.value || !field.checkVisibility()) continue;
      field.value = sample;
      for (const type of ["input", "change"]) field.dispatchEvent(new Event(type, { bubbles: true }));
    }
    return control;
  }

  globalThis.buttons = {
    names: () => [...new Set(visible().map(nameOf))],

    /** Clicks a button on the way to another one. */
    open: (name) => Boolean(find(name)) && (find(name).click(), true),

    /** Returns the button's position, or nothing if it is covered. Replies then wait for release. */
    async aim(name) {
      find(name)?.scrollIntoView({ block: "center", behavior: "instant" });
      for (const animation of document.getAnimations()) if (animation.effect.getComputedTiming().endTime < Infinity) animation.finish();
      await frame();
      const control = find(name),
        box = control?.getBoundingClientRect(),
        point = box && [box.x + box.width / 2, box.y + box.height / 2];
      if (!point || !control.contains(document.elementFromPoint(...point))) return "";
      [sent, opened, dialogs, link] = [[], [], all("dialog[open]"), Promise.withResolvers()];
      return point.join(" ");
    },

    release: () => link.resolve(),

    /** Reports whether some frames have passed without a request. */
    async isIdle(frames = 1) {
      const before = inFlight ? -1 : requests;
      while (frames--) await frame();
      return before === requests;
    },

    outcome: () => ({
      sent,
      opened,
      dialogs: all("dialog[open]").map(titleOf),
      newDialogs: all("dialog[open]").filter((dialog) => !dialogs.includes(dialog)).length,
      messages: all("#toasts .toast").map(textOf),
      playing: all("video").some((video) => !video.paused && !video.closest("dialog")),
    }),

    closeAll() {
      for (const menu of all(":popover-open")) menu.hidePopover();
      for (const dialog of all("dialog[open]").reverse()) dialog.close();
      document.querySelector('#panel [aria-label="Close"]')?.click();
      document.querySelector(".inbox-toggle[aria-expanded=true]")?.click();
      document.querySelector("#toasts")?.replaceChildren();
    },

    /** Makes a reload show the page as it first was. */
    forget() {
      localStorage.clear();
      Storage.prototype.setItem = () => {};
      history.replaceState(state, "", address);
    },
  };
};
