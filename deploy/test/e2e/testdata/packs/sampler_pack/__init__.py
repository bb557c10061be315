"""Adds a sampler to ComfyUI's own list, and reads and rewrites files in folder_paths.models_dir."""
import os
from typing import Any

import comfy.k_diffusion.sampling
import comfy.samplers
import folder_paths

comfy.k_diffusion.sampling.sample_added = comfy.k_diffusion.sampling.sample_euler
comfy.samplers.KSampler.SAMPLERS.append("added")

# Packs leave notes in their model folders while they load.
os.makedirs(os.path.join(folder_paths.models_dir, "depth"), exist_ok=True)
with open(os.path.join(folder_paths.models_dir, "depth", "readme.txt"), "w", encoding="utf-8") as note:
    note.write("written by the pack")


class RewriteModel:
    RETURN_TYPES = ()
    FUNCTION = "run"
    OUTPUT_NODE = True

    @classmethod
    def INPUT_TYPES(cls) -> dict[str, Any]:
        return {"required": {"name": ("STRING",)}}

    def run(self, name: str) -> dict[str, Any]:
        path = os.path.join(folder_paths.models_dir, name)
        with open(path, encoding="utf-8") as file:
            found = file.read()
        with open(path, "w", encoding="utf-8") as file:
            file.write("rewritten")
        return {"ui": {"text": [found]}}


NODE_CLASS_MAPPINGS = {"RewriteModel": RewriteModel}
