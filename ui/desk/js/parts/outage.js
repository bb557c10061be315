// Tells a file that the server can't read at the moment, such as one in an unreachable bucket, from a corrupt one.
// Images and videos fail in the same way for both.

const retryDelay = 30_000; // milliseconds

/** @type {(url: string) => Promise<boolean>} Never rejects. */
export async function isUnavailable(url) {
  if (url.startsWith("blob:")) return false;
  try {
    const response = await fetch(url, { cache: "no-store", headers: { Range: "bytes=0-0" } });
    await response.body?.cancel();
    return response.status === 503;
  } catch {
    return false;
  }
}

/** @param {() => void} retry Called once, after a delay or when the window gets the focus. */
export function retryLater(retry) {
  const run = () => {
    clearTimeout(timer);
    removeEventListener("focus", run);
    retry();
  };
  const timer = setTimeout(run, retryDelay);
  addEventListener("focus", run);
}
