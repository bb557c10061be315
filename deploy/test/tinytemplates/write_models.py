"""Writes models with random weights under the names that the workshop's templates load.

They are tiny, unless --full-size is given. Full-size models have the real architectures and number
formats, so they take the real time and memory, but they only draw grain.

Run this with ComfyUI's own Python.
"""

import argparse
import json
import math
import os
import sys
import zlib
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import torch

sys.dont_write_bytecode = True  # Neither this folder nor ComfyUI's is written to.
from full_size_layouts import FULL_SIZE  # noqa: E402
from layouts import TEXT_TABLE, TINY, Layout, Tensor  # noqa: E402

SAFETENSORS_TYPES = {
    torch.float32: "F32",
    torch.float16: "F16",
    torch.bfloat16: "BF16",
    torch.float8_e4m3fn: "F8_E4M3",
    torch.uint8: "U8",
}
FP8_MAX = 448
WRITERS = 6


def values(model: str, name: str, tensor: Tensor, device: str) -> torch.Tensor:
    """Returns repeatable values with which a signal neither fades nor overflows."""
    shape = tensor.shape
    if tensor.value is not None:
        return tensor.value
    if name.endswith(("bias", "running_mean", "mean-of-means")):
        return torch.zeros(shape)
    if len(shape) < 2:  # The scales and variances of normalising layers.
        return torch.ones(shape)
    generator = torch.Generator(device).manual_seed(zlib.crc32(f"{model}/{name}".encode()))
    if tensor.dtype == torch.uint8:  # Pairs of four-bit numbers.
        return torch.randint(256, shape, generator=generator, device=device, dtype=torch.uint8)
    drawn = torch.randn(shape, generator=generator, device=device)
    if name == TEXT_TABLE:
        return drawn - drawn.mean(dim=0)
    return drawn.div_(drawn[0].numel() ** 0.5).mul_(tensor.gain).clamp_(-FP8_MAX, FP8_MAX)


def write(path: Path, model: str, layout: Layout, device: str) -> int:
    """Writes one tensor at a time, because the safetensors library needs a whole file in memory."""
    header: dict[str, object] = {"__metadata__": {"config": json.dumps(layout.config)}} if layout.config else {}
    offsets, size = {}, 0
    # With the widest types first, every tensor is aligned.
    for name, tensor in sorted(layout.tensors.items(), key=lambda item: -item[1].dtype.itemsize):
        offsets[name] = size
        size += math.prod(tensor.shape) * tensor.dtype.itemsize
        header[name] = {"dtype": SAFETENSORS_TYPES[tensor.dtype], "shape": tensor.shape, "data_offsets": [offsets[name], size]}
    text = json.dumps(header).encode()
    text += b" " * (-len(text) % 8)
    unfinished = path.with_suffix(".part")
    start = unfinished.write_bytes(len(text).to_bytes(8, "little") + text)

    def write_tensor(name: str) -> None:
        tensor = layout.tensors[name]
        data = values(model, name, tensor, device).to(tensor.dtype).reshape(-1).view(torch.uint8).cpu().numpy()
        with unfinished.open("r+b") as file:
            file.seek(start + offsets[name])
            file.write(data)

    with ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(write_tensor, offsets))
    os.replace(unfinished, path)
    return start + size


def use_comfyui(folder: Path) -> None:
    """Makes ComfyUI importable on the CPU, without writing into its folder."""
    sys.path.insert(0, str(folder))
    from comfy.cli_args import args

    args.cpu = True


def main() -> None:
    parser = argparse.ArgumentParser(description="Write models with random weights for the templates.")
    parser.add_argument("comfyui", type=Path, help="the folder that holds ComfyUI's main.py")
    parser.add_argument("models", type=Path, help="the folder to write the models into")
    parser.add_argument("names", nargs="*", help="only these models, such as vae/flux2-vae")
    parser.add_argument("--full-size", action="store_true", help="use the real sizes, up to 43 GB a file")
    options = parser.parse_args()

    if not (options.comfyui / "comfy").is_dir():
        parser.error(f"{options.comfyui} is not a ComfyUI folder")
    models = FULL_SIZE if options.full_size else TINY
    paths = {model: options.models / f"{model}.safetensors" for model in options.names or models}
    for model, path in paths.items():
        if model not in models:
            parser.error(f"there is no layout for {model}")
        if path.exists():
            parser.error(f"{path} exists and may be a real model; choose an empty folder")

    use_comfyui(options.comfyui)
    device = "cuda" if options.full_size and torch.cuda.is_available() else "cpu"
    for model, path in paths.items():
        path.parent.mkdir(parents=True, exist_ok=True)
        print(f"{write(path, model, models[model](), device):>14,} {path}", flush=True)


if __name__ == "__main__":
    main()
