"""A custom node, written by comfyume-agent at every start, that shortens the time for which a job keeps the GPU waiting.

No patch changes a latent or a frame, and each is left out if this ComfyUI lacks its function. The
benchmark lists further patches to leave out in SPEED_PATCHES_OFF.
"""

import contextlib
import copy
import ctypes
import dataclasses
import functools
import logging
import os
import pkgutil
import sys
from collections.abc import Callable, Iterator
from typing import Any

import torch

VIDEO = "comfy_api.latest._input_impl.video_types"
COMPONENTS = "_VideoFromComponents__components"
# By the variable that also sets each: glibc takes blocks up to the first size from its heap, and shrinks the heap once the second size is free.
MALLOC_OPTIONS = {"MALLOC_MMAP_THRESHOLD_": (-3, 32 << 20), "MALLOC_TRIM_THRESHOLD_": (-1, 256 << 20)}


def patch(owner_name: str, name: str, faster: Callable[..., Any]) -> None:
    """Replaces a function with faster(original, ...)."""
    owner = pkgutil.resolve_name(owner_name)
    original = getattr(owner, name)
    setattr(owner, name, functools.wraps(original)(lambda *args, **kwargs: faster(original, *args, **kwargs)))


def reuse_memory() -> None:
    """Saving a frame allocates and frees several large tensors, whose pages glibc would request anew each time."""
    for name, (option, size) in MALLOC_OPTIONS.items():
        if name not in os.environ and not ctypes.CDLL(None).mallopt(option, size):
            raise OSError(f"could not set {name}")


class ContiguousFrames(torch.Tensor):
    """A clip whose iterator copies one frame at a time into contiguous memory."""

    def __iter__(self) -> Iterator[torch.Tensor]:
        for frame in self.as_subclass(torch.Tensor):
            with contextlib.suppress(RuntimeError):  # Without memory for a copy, the frame is saved as it is.
                frame = frame.contiguous()
            yield frame


def save_contiguous_frames(save: Any, video: Any, *args: Any, **kwargs: Any) -> Any:
    """A decoder stores each colour channel separately, and such frames are slow to convert."""
    with contextlib.suppress(AttributeError, TypeError):  # This ComfyUI holds its frames in another way.
        components = getattr(video, COMPONENTS)
        video = copy.copy(video)
        setattr(video, COMPONENTS, dataclasses.replace(components, images=components.images.as_subclass(ContiguousFrames)))
    return save(video, *args, **kwargs)


def use_frame_threads(options: Any, *args: Any, **kwargs: Any) -> Any:
    """PyAV makes x264 finish each frame before the next is converted. FFmpeg's default encodes several at once."""
    return {"thread_type": "frame+slice", **options(*args, **kwargs)}


PATCHES: dict[str, Callable[[], None]] = {
    "memory": reuse_memory,
    "frames": lambda: patch(f"{VIDEO}:VideoFromComponents", "save_to", save_contiguous_frames),
    "threads": lambda: patch(VIDEO, "video_encoder_options", use_frame_threads),
}

in_use = ["hugepages"] if sys.platform == "linux" and os.environ.get("THP_MEM_ALLOC_ENABLE") == "1" else []
for label, install in PATCHES.items():
    if label not in os.environ.get("SPEED_PATCHES_OFF", "").split(","):
        with contextlib.suppress(ImportError, AttributeError, OSError):
            install()
            in_use.append(label)
logging.info("[comfyume] Speed patches in use: %s", ", ".join(in_use) or "none")

NODE_CLASS_MAPPINGS: dict[str, Any] = {}
