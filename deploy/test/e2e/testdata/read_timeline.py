"""Prints as JSON what OpenTimelineIO finds at each frame of an exported .otio, .otioz or .edl file.

A clip's rate and start timecode come from ffprobe, as an editor takes them from the media.
"""

import functools
import json
import math
import re
import subprocess
import sys
from fractions import Fraction
from pathlib import Path
from typing import Any

import opentimelineio as otio
from opentimelineio.opentime import RationalTime

EPSILON = 1e-6  # frames


@functools.cache
def probe(path: Path) -> tuple[float, str]:
    """Returns a video's average rate and start timecode."""
    entries = "stream=avg_frame_rate:stream_tags=timecode:format_tags=timecode"
    found = json.loads(subprocess.check_output(["ffprobe", "-v", "error", "-select_streams", "v:0", "-show_entries", entries, "-of", "json", path]))
    tags = {k.lower(): v for part in (found["format"], found["streams"][0]) for k, v in part.get("tags", {}).items()}
    return float(Fraction(found["streams"][0]["avg_frame_rate"])), tags.get("timecode", "")


def media_path(folder: Path, clip: Any) -> Path:
    if isinstance(clip.media_reference, otio.schema.ExternalReference):
        return folder / otio.url_utils.filepath_from_url(clip.media_reference.target_url)
    (path,) = (p for p in folder.rglob("*") if p.name == clip.name)  # an EDL is relinked by name
    return path


def source_frame(path: Path, time: Any, is_edl: bool) -> int:
    if path.suffix in (".png", ".jpg"):
        return 0
    rate, timecode = probe(path)
    if is_edl and round(rate) != round(time.rate):  # the clip's timecode is written at the list's rate
        hours, minutes, seconds, frames = map(int, re.split("[:;]", timecode or "0:0:0:0"))
        return math.floor((time.value / round(time.rate) - 3600 * hours - 60 * minutes - seconds) * round(rate) - frames + EPSILON)
    start = otio.opentime.from_timecode(timecode, rate).value if timecode else 0
    return math.floor((time.value if is_edl else time.value_rescaled_to(rate)) - start + EPSILON)


def read(path: Path) -> tuple[Any, float]:
    if path.suffix == ".edl":
        text = path.read_text(encoding="utf-8")
        rate = RationalTime.nearest_smpte_timecode_rate(float(text.splitlines()[0].split()[-2]))
        return otio.adapters.read_from_string(text, "cmx_3600", rate=rate), rate
    options = {"extract_to_directory": str(path.parent)} if path.suffix == ".otioz" else {}
    timeline = otio.adapters.read_from_file(str(path), **options)
    return timeline, timeline.global_start_time.rate


def main(path: Path) -> None:
    timeline, rate = read(path)
    is_edl = path.suffix == ".edl"
    (video,) = timeline.video_tracks()
    hour = 3600 * round(rate)

    def span(item: Any) -> range:
        placed, track = item.range_in_parent(), item.parent()
        start = placed.start_time.value_rescaled_to(rate)
        if is_edl:  # the adapter starts each track at its first event
            start -= track.source_range.start_time.value + hour
        return range(round(start), round(start + placed.duration.value_rescaled_to(rate)))

    with_audio = {n for track in timeline.audio_tracks() for clip in track.find_clips() for n in span(clip)}
    frames: list[dict[str, Any]] = []
    markers = []
    for item in video:
        if isinstance(item, otio.schema.Gap) or isinstance(item.media_reference, otio.schema.GeneratorReference):
            frames += [{"audio": n in with_audio} for n in span(item)]
            continue
        file = media_path(path.parent, item)
        for i, n in enumerate(span(item)):
            time = item.trimmed_range().start_time + RationalTime(i, rate)
            frames.append({"file": str(file), "frame": source_frame(file, time, is_edl), "audio": n in with_audio})
        for marker in item.markers:
            time = marker.marked_range.start_time
            at = time.value - hour if is_edl else item.transformed_time(time, video).value_rescaled_to(rate)
            markers.append({"at": math.ceil(at - EPSILON), "text": marker.name})
    json.dump({"rate": rate, "frames": frames, "markers": markers}, sys.stdout)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
