// When decoding falls behind, Firefox waits 15 seconds for more data, even from a blob that is complete. A seek ends the wait.

const delay = 250; // milliseconds, in which playback may resume by itself

/** @param {HTMLVideoElement} video It has just fired "waiting". */
export function resumeIfStalled(video) {
  setTimeout(() => {
    const { currentTime } = video;
    const stalled = !video.paused && !video.seeking && video.readyState === video.HAVE_CURRENT_DATA;
    if (stalled && video.src.startsWith("blob:")) video.currentTime = currentTime;
  }, delay);
}
