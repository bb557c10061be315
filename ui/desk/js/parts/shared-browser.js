// Keeps apart the people who use one browser, whose tabs and storage would otherwise outlive a session.
// It has no imports, because ComfyUI's panel serves it too, and the sign-out pages include it.

const ownerKey = "workshop.owner", // in localStorage: whose work the browser holds
  unsavedKey = "workshop.unsaved", // in sessionStorage: what the page before the sign-out page hadn't saved
  channelName = "workshop.sign-out",
  busyLimit = 30_000; // milliseconds; a tab that gets a message later than this was suspended

/** @typedef {{unsaved: () => string[], replaced: () => void}} Tab */

/** @type {Tab} */
let tab = { unsaved: () => [], replaced() {} };
let user = "",
  hasEnded = false;

/** @returns {string | null} */
function storedOwner() {
  try {
    return localStorage.getItem(ownerKey);
  } catch {
    return null; // Storage is blocked, so nothing is kept.
  }
}

const isReplaced = () => Boolean(user) && (storedOwner() ?? user) !== user;

function clearStorage() {
  // In Chromium, clear() alone can leave this tab's latest writes if another tab clears at the same time.
  for (const key of Object.keys(localStorage)) localStorage.removeItem(key);
  localStorage.clear();
  sessionStorage.clear();
  indexedDB.deleteDatabase("comfy-workflow-drafts"); // Frontend 1.62 keeps unsaved workflows there.
}

/** ComfyUI stores its workflows while it unloads, and a suspended tab may wake up after the next person has signed in. */
function guardStorage() {
  const { setItem } = Storage.prototype,
    { put } = IDBObjectStore.prototype;
  const mayWrite = () => {
    if (hasEnded || isReplaced()) return false;
    if (user && !storedOwner()) setItem.call(localStorage, ownerKey, user);
    return true;
  };
  Storage.prototype.setItem = function (key, value) {
    if (key === ownerKey || mayWrite()) setItem.call(this, key, value);
  };
  IDBObjectStore.prototype.put = /** @returns {any} */ function (...args) {
    return mayWrite() ? put.apply(this, args) : this.count();
  };
}

/** Hides this tab's work and loads the page again, which asks who this is. Nobody gets the choice to stay. */
export function endTab() {
  if (hasEnded) return;
  hasEnded = true;
  Object.defineProperties(BeforeUnloadEvent.prototype, { preventDefault: { value() {} }, returnValue: { set() {} } });
  document.documentElement.style.display = "none";
  sessionStorage.clear();
  location.reload();
}

/**
 * Ends this tab, and deletes what it stored between the sign-out and hearing of it.
 * @param {number} time When the browser signed out.
 */
function followSignOut(time) {
  endTab();
  if (Date.now() - time < busyLimit && !isReplaced()) clearStorage();
}

/**
 * Makes this tab follow the browser's sign-in.
 * @param {Tab} page unsaved describes the work that signing out would discard. replaced is called when someone else has signed in.
 */
export function followSignIn(page) {
  if (origin === "null") return; // A viewer's page is sandboxed.
  tab = page;
  guardStorage();
  const channel = new BroadcastChannel(channelName);
  channel.onmessage = ({ data }) => {
    if (data.signedOutAt) followSignOut(data.signedOutAt);
    else if (data.asking) channel.postMessage({ unsaved: tab.unsaved() });
  };
  addEventListener("storage", () => isReplaced() && tab.replaced());
  // A page that Back restores has missed all messages.
  addEventListener("pageshow", (event) => event.persisted && user && storedOwner() !== user && endTab());
}

/**
 * Deletes anything that someone else left in the browser.
 * @param {{user: string, joined?: number}} now Who the server says is signed in. A username can pass to another person.
 * @returns {string} The username of the person whose work it deleted, or "".
 */
export function claimBrowser(now) {
  const owner = `${now.user} ${now.joined}`;
  if (user && owner !== user) tab.replaced();
  if (user || origin === "null") return "";
  user = owner;
  const previous = isReplaced() ? storedOwner().split(" ")[0] : "";
  if (previous) clearStorage();
  try {
    localStorage.setItem(ownerKey, owner);
  } catch {
    // Storage is blocked or full.
  }
  return previous;
}

/** Opens the page that asks whether to sign out. */
export function openSignOut() {
  try {
    sessionStorage.setItem(unsavedKey, JSON.stringify(tab.unsaved()));
  } finally {
    location.assign("/logout");
  }
}

/** For the page that asks: lists what every tab would lose. */
export function listUnsavedWork() {
  const channel = new BroadcastChannel(channelName),
    [notice, list, button] = ["#unsaved", "#unsaved ul", "form button"].map((s) => /** @type {HTMLElement} */ (document.querySelector(s)));
  const own = JSON.parse(sessionStorage.getItem(unsavedKey) ?? "[]");
  sessionStorage.removeItem(unsavedKey);
  /** @type {string[]} */
  let found = [];
  /** @param {string[]} work */
  const show = (work) => {
    found = [...new Set(work)];
    list.replaceChildren(...found.map((textContent) => Object.assign(document.createElement("li"), { textContent })));
    notice.hidden = !found.length;
    button.textContent = found.length ? "Discard and sign out" : "Sign out";
  };
  const ask = () => {
    show(own);
    channel.postMessage({ asking: true });
  };
  channel.onmessage = ({ data }) => data.unsaved && show([...found, ...data.unsaved]);
  document.addEventListener("visibilitychange", ask); // They may have saved it meanwhile.
  ask();
}

/** For the page after signing out. Browsers ignore Clear-Site-Data over plain HTTP. */
export function endAllTabs() {
  new BroadcastChannel(channelName).postMessage({ signedOutAt: Date.now() });
  clearStorage();
}
