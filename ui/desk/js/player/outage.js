// Tells a file that the server can't read at the moment, such as one in an unreachable bucket, from a corrupt one.
// Images and videos fail in the same way for both.

const retryDelay = 30_000; // milliseconds

/** @type {(url: string) => Promise<"unavailable" | "lost" | undefined>} Never rejects. */
export async function absence(url) {
  if (url.startsWith("blob:")) return undefined;
  try {
    const response = await fetch(url, { cache: "no-store", headers: { Range: "bytes=0-0" } });
    await response.body?.cancel();
    return response.status === 410 ? "lost" : response.status === 503 ? "unavailable" : undefined;
  } catch {
    return undefined;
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
