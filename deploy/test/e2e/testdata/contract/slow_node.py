"""SketchSlow for a real ComfyUI: it reports steps through the callback that samplers use, without a model."""
import time
from types import SimpleNamespace

import comfy.latent_formats
import latent_preview
import torch


class SketchSlow:
    RETURN_TYPES = ("IMAGE",)
    FUNCTION = "run"

    @classmethod
    def INPUT_TYPES(cls):
        return {"required": {"image": ("IMAGE",), "seconds": ("FLOAT",), "steps": ("INT",)}}

    def run(self, image, seconds, steps):
        model = SimpleNamespace(load_device="cpu", model=SimpleNamespace(latent_format=comfy.latent_formats.SD15()))
        callback = latent_preview.prepare_callback(model, steps)
        latent = torch.zeros(1, 4, 8, 8)
        for step in range(steps):
            time.sleep(seconds / steps)
            callback(step, latent, latent, steps)
        return (image,)


NODE_CLASS_MAPPINGS = {"SketchSlow": SketchSlow}
