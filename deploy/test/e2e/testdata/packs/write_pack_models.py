"""Writes the models that only the real packs load: the tiny checkpoint's UNet as GGUF, and random RIFE weights."""

import importlib.util
import sys
import types
from pathlib import Path

import gguf
import torch
from safetensors import safe_open

UNET_PREFIX = "model.diffusion_model."


def write_gguf(checkpoint, path):
    path.parent.mkdir(parents=True, exist_ok=True)
    writer = gguf.GGUFWriter(path, "sd1")
    quantisation = gguf.GGMLQuantizationType.Q8_0
    with safe_open(checkpoint, framework="np") as file:
        for name in file.keys():
            if not name.startswith(UNET_PREFIX):
                continue
            tensor = file.get_tensor(name).astype("float32")
            if tensor.ndim == 2:
                writer.add_tensor(name.removeprefix(UNET_PREFIX), gguf.quantize(tensor, quantisation), raw_dtype=quantisation)
            else:
                writer.add_tensor(name.removeprefix(UNET_PREFIX), tensor)
    writer.write_header_to_file()
    writer.write_kv_data_to_file()
    writer.write_tensors_to_file()
    writer.close()


def write_rife(pack, path):
    # The architecture asks ComfyUI only for the device, and importing ComfyUI is slow.
    sys.modules["comfy.model_management"] = types.SimpleNamespace(get_torch_device=lambda: torch.device("cpu"))
    spec = importlib.util.spec_from_file_location("rife_arch", pack / "vfi_models/rife/rife_arch.py")
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    torch.manual_seed(1)
    torch.save(module.IFNet(arch_ver="4.7").state_dict(), path)


models, interpolation_pack, rife_weights = map(Path, sys.argv[1:])
write_gguf(models / "checkpoints/tiny.safetensors", models / "diffusion_models/tiny.gguf")
write_rife(interpolation_pack, rife_weights)
