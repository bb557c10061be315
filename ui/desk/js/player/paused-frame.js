// WebKitGTK often leaves a paused video black after a seek, although it has decoded the frame. A canvas can still draw it.

const retryDelay = 200; // milliseconds

/** @type {(event: {target: any}) => void} Covers a paused video with a copy of its frame, and uncovers one that plays. */
function cover({ target: video }) {
  if (!video.matches?.(".medium > video")) return;
  video.parentNode.querySelector("canvas")?.remove();
  if (!video.paused || !video.videoWidth) return;
  const canvas = Object.assign(document.createElement("canvas"), { width: video.videoWidth, height: video.videoHeight });
  const context = canvas.getContext("2d", { willReadFrequently: true });
  const draw = (delay = retryDelay) => {
    if (video.nextSibling !== canvas || !video.isConnected) return;
    if (!video.seeking) context.drawImage(video, 0, 0);
    // The first frame may be outdated, and a busy computer can draw nothing several times in a row.
    if (delay === retryDelay || !context.getImageData(0, 0, 1, 1).data[3]) setTimeout(draw, delay, Math.min(delay * 1.2, 2000));
  };
  video.after(canvas);
  draw();
}

/** Applies to the videos of every player on the page. */
export function drawPausedFrames() {
  for (const type of ["loadeddata", "seeked", "pause", "play"]) addEventListener(type, cover, true);
}
