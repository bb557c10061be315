// The sign-in of this tab. Every request of the dashboard shows it: a cookie would
// come with the requests of any other page of this address as well, and those run
// scripts of custom nodes. It is kept in this page's entry of the tab's history:
// that outlives a reload, and no other page can read it, not even one that is
// opened in this tab later, as it could the session storage.

let proof = history.state?.proof;

/** assistant is the name of the assistant who is signed in, if it isn't the instructor. The server enforces their limits. */
export let assistant = history.state?.assistant;

/** at is an address beside this page, without the name and password that the page's own may carry: fetch refuses those. */
export function at(path) {
  return new URL(path, location.origin + location.pathname);
}

/** headers are those of a request, with what shows who asks. On the tailnet there is nothing to show. */
export function headers(more = {}) {
  return proof ? { ...more, Authorization: `Bearer ${proof}` } : more;
}

/** sentence is what a refusal says. */
export const sentence = (r, body) => body.message ?? body.error?.message ?? `The server returned an error (HTTP ${r.status}).`;

export const signedIn = () => Boolean(proof);

/** keep writes it down for a reload. A link within the page makes an entry of its own. */
function keep(hash = location.hash) {
  history.replaceState({ ...history.state, proof, assistant }, "", location.pathname + location.search + hash);
}
addEventListener("hashchange", () => keep());

const pageKey = "comfyume.page";

/** Remembers the page that a link, such as a notification's, asked for while this tab signs in. */
export const rememberPage = () => sessionStorage.setItem(pageKey, location.hash);

function openRememberedPage() {
  const page = sessionStorage.getItem(pageKey) ?? "";
  sessionStorage.removeItem(pageKey);
  if (!location.hash && /^#[a-z]+($|\?)/.test(page)) location.hash = page;
}

/** signIn signs this tab in with what counts once, or with the node's token. It returns the sentence of a refusal, or "". */
export async function signIn(secret) {
  try {
    const r = await fetch(at("api/tab"), { method: "POST", headers: { Authorization: `Bearer ${secret}` } });
    const body = await r.json().catch(() => ({}));
    if (!r.ok) return sentence(r, body);
    ({ proof, assistant } = body);
    keep(location.hash.startsWith("#once=") ? "" : location.hash); // somebody may have gone on already
    openRememberedPage();
    return "";
  } catch {
    return "The server didn't respond. Reload the page.";
  }
}

/** signOut ends the sign-in of this tab, here and at the node. */
export async function signOut() {
  const r = await fetch(at("api/tab"), { method: "DELETE", headers: headers() }).catch(() => ({ ok: false }));
  if (!r.ok && r.status !== 401) return false;
  proof = undefined;
  keep();
  return true;
}

/** arrived is over when a tab that was opened by a link, or by the sign-in page, is signed in. */
const once = new URLSearchParams(location.hash.slice(1)).get("once");
export const arrived = once ? signIn(once) : Promise.resolve("");
