"""Reads a path from each line of standard input, and prints a line that describes the file's decoded content.

The files themselves cannot be compared, because they embed the workflow and the time.
"""

import hashlib
import sys
from pathlib import Path

import av
from PIL import Image, ImageSequence


def describe_animation(path):
    digest, count = hashlib.sha256(), 0
    with Image.open(path) as image:
        for frame in ImageSequence.Iterator(image):
            digest.update(frame.convert("RGBA").tobytes() + str(frame.info.get("duration")).encode())
            count += 1
        return f"{image.format.lower()} {image.width}x{image.height} frames={count} {digest.hexdigest()[:16]}"


def describe_stream(path, index):
    digest = hashlib.sha256()
    with av.open(str(path)) as container:
        stream = container.streams[index]
        frames = list(container.decode(stream))
        codec = stream.codec_context.name
        if stream.type == "audio":
            for frame in frames:
                digest.update(frame.to_ndarray().tobytes())
            return f"{codec} {stream.rate}Hz samples={sum(frame.samples for frame in frames)} {digest.hexdigest()[:16]}"
        for frame in frames:
            pixels = frame.to_ndarray() if frame.format.name.startswith("gbrpf") else frame.to_ndarray(format="rgba64le")
            digest.update(pixels.tobytes())
        first = frames[0]
        return f"{codec} {first.width}x{first.height} frames={len(frames)} {first.format.name} {stream.average_rate}fps {digest.hexdigest()[:16]}"


def describe(path):
    if path.suffix in (".txt", ".json"):
        return f"text {path.read_text()!r}"
    if path.suffix in (".gif", ".webp"):
        return describe_animation(path)
    with av.open(str(path)) as container:
        count = len(container.streams)
    return " + ".join(describe_stream(path, index) for index in range(count))


for line in sys.stdin:
    try:
        print(describe(Path(line.rstrip("\n"))), flush=True)
    except Exception as error:
        print(f"undecodable: {error!r}", flush=True)
