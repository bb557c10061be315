// WebKitGTK often leaves a paused video black after a seek, although it has decoded the frame. A canvas can still draw it.

const redrawDelays = [50, 200, 600, 2000]; // milliseconds; the frame can arrive after its event

/** @type {(event: {target: any}) => void} Covers a paused video with a copy of its frame, and uncovers one that plays. */
function cover({ target: video }) {
  if (!video.matches?.(".medium > video")) return;
  video.parentNode.querySelector("canvas")?.remove();
  if (!video.paused || !video.videoWidth) return;
  const canvas = Object.assign(document.createElement("canvas"), { width: video.videoWidth, height: video.videoHeight });
  const draw = () => video.nextSibling === canvas && !video.seeking && canvas.getContext("2d").drawImage(video, 0, 0);
  video.after(canvas);
  draw();
  for (const delay of redrawDelays) setTimeout(draw, delay);
}

/** Applies to the videos of every player on the page. */
export function drawPausedFrames() {
  for (const type of ["loadeddata", "seeked", "pause", "play"]) addEventListener(type, cover, true);
}
