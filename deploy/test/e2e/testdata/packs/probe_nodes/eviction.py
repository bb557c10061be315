"""Models, text encodings and frames with a thirtieth of the real ones' size, and counters of their work."""

import json
import sys

import comfy.model_patcher
import torch

from .base import TEXT, Node
from .models import counts


class ProbeHeavyModel(Node):
    RETURN_TYPES = ("MODEL",)
    REQUIRED = {"megabytes": ("INT", {"max": 10000})}

    def run(self, megabytes):
        counts["loads"] += 1
        model = torch.nn.Module()
        model.register_buffer("weights", torch.ones(megabytes * 250_000))
        return (comfy.model_patcher.ModelPatcher(model, torch.device("cpu"), torch.device("cpu")),)


class ProbeEncode(Node):
    RETURN_TYPES = ("CONDITIONING",)
    REQUIRED = {"text": TEXT}

    def run(self, text):
        counts["encodings"] += 1
        return ([[torch.ones(1, 256, 1024), {}]],)


class ProbeRender(Node):
    RETURN_TYPES = ("IMAGE",)
    REQUIRED = {"model": ("MODEL",), "text": ("CONDITIONING",), "seed": ("INT", {"max": 10000}), "frames": ("INT", {}), "height": ("INT", {})}

    def run(self, model, text, seed, frames, height):
        counts["renders"] += 1
        return (torch.full((frames, height, 1280, 3), 0.5),)


class ProbeVideoCounts(Node):
    REQUIRED = {"video": ("VIDEO",), "attempt": ("INT", {})}

    def run(self, video, attempt):
        return (json.dumps(counts),)


class ProbeBreakFrameLimit(Node):
    """Makes the limit on cached frames fail, as an incompatible ComfyUI would."""

    def run(self):
        sys.modules["comfyume_frames"].evict_old_frames = None
        return ("broken",)
