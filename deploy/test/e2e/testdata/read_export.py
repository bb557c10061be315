"""Prints what OpenTimelineIO and fileseq find in an unpacked export, as JSON."""

import json
import re
import sys
from pathlib import Path

import fileseq
import opentimelineio as otio


def main(folder: Path) -> None:
    edl = (folder / "Starred films.edl").read_text(encoding="utf-8")
    rate = float(re.search(r"^TITLE: .* ([\d.]+) fps$", edl, re.MULTILINE).group(1))
    timeline = otio.adapters.read_from_string(edl, "cmx_3600", rate=rate)
    clips = {}
    for track in timeline.tracks:
        for clip in track.find_clips():
            entry = clips.setdefault(clip.name, {"seconds": clip.duration().to_seconds(), "tracks": []})
            entry["tracks"].append(track.name)
    frames = [str(p.relative_to(folder)) for p in folder.glob("Takes/**/plate*") if p.is_file()]
    sequences = sorted(len(found) for found in fileseq.findSequencesInList(frames))
    json.dump({"rate": rate, "clips": clips, "sequences": sequences}, sys.stdout)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
