// Starts the frontend's start-up API requests together, and answers its fetch calls with the responses.
// A preload link can't do this: browsers needn't use one for a request with custom headers.
(() => {
  /** @type {{path: string, source?: string}[]} */
  const planned = JSON.parse(document.currentScript?.dataset.requests ?? "[]");
  const network = window.fetch.bind(window);
  const absolute = (/** @type {string | URL} */ address) => new URL(address, document.baseURI).href;

  // The frontend reads these with XMLHttpRequest and no custom headers.
  const linked = ["api/i18n"];
  if (new URLSearchParams(location.search).has("template")) {
    planned.push({ path: "api/workflow_templates" });
    linked.push("templates/index.json", "templates/index_logo.json");
  }
  for (const href of linked) {
    document.head.append(Object.assign(document.createElement("link"), { rel: "preload", as: "fetch", crossOrigin: "anonymous", href }));
  }

  /** @type {Map<string, {response: Promise<Response | null>, uses: number}>} */
  const ready = new Map();
  for (const { path, source } of planned) {
    const entry = ready.get(absolute(path));
    if (entry) entry.uses++;
    // With no-cache, the gateway confirms every response, so none is older than this page load.
    else ready.set(absolute(path), { response: network(source ?? path, { cache: "no-cache" }).catch(() => null), uses: 1 });
  }

  // The hints for files are in a template, so that the browser sends the requests above first.
  const hints = document.currentScript?.previousElementSibling;
  if (hints instanceof HTMLTemplateElement) hints.replaceWith(hints.content);

  // Anything that could ask for newer data discards the responses: input, a write, or time.
  const discard = () => ready.clear();
  for (const type of ["pointerdown", "keydown", "drop"]) addEventListener(type, discard, { capture: true, once: true });
  setTimeout(discard, 60_000);

  const settings = absolute("api/settings");
  window.fetch = (input, options) => {
    if (!ready.size) return network(input, options);
    const isRequest = input instanceof Request;
    let address;
    try {
      address = absolute(isRequest ? input.url : input);
    } catch {
      return network(input, options); // which rejects it
    }
    if ((options?.method ?? (isRequest ? input.method : "GET")).toUpperCase() !== "GET") {
      if (address.startsWith(settings))
        ready.delete(settings); // the frontend saves settings while it starts
      else discard();
      return network(input, options);
    }
    const entry = ready.get(address);
    if (!entry || options?.signal?.aborted) return network(input, options);
    const last = --entry.uses === 0;
    if (last) ready.delete(address);
    // A request that fails or is cancelled goes to the network, which reports it in the usual way.
    const cancelled = new Promise((resolve) => options?.signal?.addEventListener("abort", () => resolve(null)));
    return Promise.race([entry.response, cancelled]).then((response) => {
      if (!response || !(response.ok || response.status === 404)) return network(input, options);
      return last ? response : response.clone();
    });
  };
})();

// If its first socket fails, the frontend polls the queue every second until the page closes, and reloads its job lists
// each time. That can begin before extensions load, so the pause while a socket is open is added here.
(() => {
  const repeat = window.setInterval.bind(window);
  const isConnected = () => /** @type {any} */ (window).app?.api.socket?.readyState === WebSocket.OPEN;
  window.setInterval = (/** @type {any} */ run, delay, ...rest) => {
    const isPoll = delay === 1000 && /fetchApi\(.\/prompt.\)/.test(String(run));
    return repeat(isPoll ? () => isConnected() || run() : run, delay, ...rest);
  };
})();
