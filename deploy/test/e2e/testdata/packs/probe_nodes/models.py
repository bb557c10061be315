"""A LoRA loader that matches partial names, and counters of ComfyUI's expensive work."""

import collections
import json
import os

import comfy.sample
import comfy.sd
import comfy.utils
import folder_paths

from .base import Node

counts = collections.Counter()
load_checkpoint, sample = comfy.sd.load_checkpoint_guess_config, comfy.sample.sample


def counted_load(path, *args, **options):
    counts[os.path.basename(path)] += 1
    return load_checkpoint(path, *args, **options)


def counted_sample(*args, **options):
    counts["samples"] += 1
    return sample(*args, **options)


comfy.sd.load_checkpoint_guess_config, comfy.sample.sample = counted_load, counted_sample


class ProbeCounts(Node):
    REQUIRED = {"image": ("IMAGE",), "attempt": ("INT", {})}

    def run(self, image, attempt):
        return (json.dumps(counts),)


class AnyInputs(dict):
    """Accepts inputs that the node does not declare."""

    def __contains__(self, name):
        return True

    def __getitem__(self, name):
        return ("*",)


class ProbeLoraByPart(Node):
    """Applies the first LoRA whose name contains the text in a nested value, as rgthree's loader does."""

    RETURN_TYPES = ("MODEL",)

    @classmethod
    def INPUT_TYPES(cls):
        return {"required": {"model": ("MODEL",)}, "optional": AnyInputs()}

    def run(self, model, lora_1):
        for name in folder_paths.get_filename_list("loras"):
            if lora_1["lora"] in name:
                weights = comfy.utils.load_torch_file(folder_paths.get_full_path_or_raise("loras", name))
                return (comfy.sd.load_lora_for_models(model, None, weights, 1.0, 0.0)[0],)
        return (model,)
