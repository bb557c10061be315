"""Test-only nodes that load a model, take time like a sampler, and report pretended GPU memory."""

import os
import time
import urllib.request
from typing import Any

import comfy.model_management
import comfy.utils
import folder_paths

SERVER = "http://server.invalid"  # The test substitutes its loopback server.
unload_all_models = comfy.model_management.unload_all_models


def report_vram(gib: int, running: bool) -> None:
    with urllib.request.urlopen(f"{SERVER}/vram?pid={os.getpid()}&gib={gib}&running={running}"):
        pass


def reported_unload() -> None:
    unload_all_models()
    report_vram(0, False)


comfy.model_management.unload_all_models = reported_unload


def take_steps(seconds: float) -> None:
    steps = round(seconds * 4)
    progress = comfy.utils.ProgressBar(steps)
    for _ in range(steps):
        time.sleep(seconds / steps)
        progress.update(1)


class TimedModel:
    """Uses every weight of a model, shows how long that took, and then renders."""

    RETURN_TYPES = ()
    FUNCTION = "run"
    OUTPUT_NODE = True

    @classmethod
    def INPUT_TYPES(cls) -> dict[str, Any]:
        return {"required": {"lora_name": (folder_paths.get_filename_list("loras"),), "seconds": ("FLOAT",), "seed": ("INT",)}}

    def run(self, lora_name: str, seconds: float, seed: int) -> dict[str, Any]:
        began = time.monotonic()
        for weights in comfy.utils.load_torch_file(folder_paths.get_full_path_or_raise("loras", lora_name)).values():
            weights.max()
        waited = time.monotonic() - began
        take_steps(seconds)
        return {"ui": {"text": [str(waited)]}}


class HoldVRAM:
    """Pretends to need some GPU memory, and to keep it afterwards as loaded models do."""

    RETURN_TYPES = ()
    FUNCTION = "run"
    OUTPUT_NODE = True

    @classmethod
    def INPUT_TYPES(cls) -> dict[str, Any]:
        return {"required": {"gib": ("INT",), "seconds": ("FLOAT",), "seed": ("INT",)}}

    def run(self, gib: int, seconds: float, seed: int) -> dict[str, Any]:
        report_vram(gib, True)
        take_steps(seconds)
        report_vram(gib, False)
        return {"ui": {"text": ["done"]}}


NODE_CLASS_MAPPINGS = {"TimedModel": TimedModel, "HoldVRAM": HoldVRAM}
