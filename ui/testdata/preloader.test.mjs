// Loading a playlist ahead, against a simulated server.
import assert from "node:assert/strict";
import { test } from "node:test";
import { pathToFileURL } from "node:url";

const { Preloader } = await import(pathToFileURL(`${process.env.DESK}/js/player/preloader.js`));

/** Returns a preloader with room for 30 bytes. A clip's real size is 10 bytes unless sizes says otherwise; 0 fails. */
function setUp(sizes = {}) {
  const requests = [];
  let changed = () => {},
    urls = [];
  globalThis.fetch = async (url, { signal }) => {
    requests.push({ url, signal });
    const size = sizes[url] ?? 10;
    return new Response("x".repeat(size), { status: size ? 200 : 503, headers: { "Content-Length": String(size) } });
  };
  const preloader = new Preloader(() => changed(), { total: 30, clip: 20, parallel: 2 });
  const want = (names) => preloader.want((urls = [...names]).map((url) => ({ url, bytes: 10 })));
  const settled = async () => {
    while (urls.some((url) => preloader.get(url).state === "loading")) await new Promise((resolve) => (changed = resolve));
    return urls.map((url) => preloader.get(url).state).join(" ");
  };
  return { preloader, requests, want, settled };
}

test("clips load in order until the limit, and played ones make room", async () => {
  const { preloader, requests, want, settled } = setUp();
  want("abcde");
  assert.equal(requests.length, 2);
  assert.equal(await settled(), "loaded loaded loaded waiting waiting");
  want("bcdea");
  assert.equal(await settled(), "loaded loaded loaded waiting waiting");
  assert.equal(preloader.get("a").blob, undefined);
  assert.equal(requests.map(({ url }) => url).join(""), "abcd");
});

test("the real size counts, and a clip that is too large is streamed", async () => {
  const { want, settled } = setUp({ a: 25, b: 20 });
  want("abcd");
  assert.equal(await settled(), "stream loaded loaded waiting");
});

test("a withdrawn clip is dropped, and a jump takes over the downloads", async () => {
  const { preloader, requests, want, settled } = setUp();
  want("abcd");
  want("cdb");
  assert.deepEqual(
    requests.map(({ url, signal }) => `${url} ${signal.aborted}`),
    ["a true", "b true", "c false", "d false"],
  );
  assert.equal(await settled(), "loaded loaded loaded");
  assert.equal(preloader.get("a"), undefined);
});

test("a failing clip is tried three times and does not hold up the others", async () => {
  const sizes = { a: 0 },
    { preloader, want, settled } = setUp(sizes);
  want("abc");
  for (const state of ["retry", "retry", "failed", "failed"]) {
    assert.equal(await settled(), `${state} loaded loaded`);
    preloader.retry();
  }
  sizes.a = 10;
  preloader.retryFailed();
  assert.equal(await settled(), "loaded loaded loaded");
});
