"""Checks that the GPU computes correctly. Written by comfyume-agent at every start.

As a custom node, it runs while ComfyUI starts and ends the process if the check fails, so no job
can reach that GPU. As a script, it runs the same check without ComfyUI. The agent reads the lines
that report() prints.
"""

import os
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import torch

# The first call to cuDNN or MIOpen may load large libraries from a slow disk, or compile kernels.
COMPUTE_SECONDS = 120
TRITON_SECONDS = 60
# Of the largest expected value. Half precision and TF32 stay well below it.
TOLERANCE = 0.02


def report(event: str, text: str = "") -> None:
    # The leading newline ends any progress bar that a node pack left unfinished.
    os.write(1, f"\n[comfyume] GPU check {event}: {' '.join(text.split())}\n".encode())


def wrong_results(device: Any, dtype: Any) -> list[str]:
    """Names the operations whose results differ from the CPU's in double precision."""
    generator = torch.Generator("cpu").manual_seed(1)
    operations: dict[str, tuple[Any, list[tuple[int, ...]]]] = {
        "matrix product": (torch.matmul, [(128, 128), (128, 128)]),
        "convolution": (torch.conv2d, [(1, 8, 32, 32), (8, 8, 3, 3)]),
        # Node packs replace the function of this name in torch.nn.functional.
        "attention": (torch.ops.aten.scaled_dot_product_attention, [(1, 2, 64, 64)] * 3),
    }
    wrong = []
    for name, (operation, shapes) in operations.items():
        inputs = [torch.randn(shape, generator=generator, device="cpu", dtype=torch.float32) for shape in shapes]
        expected = operation(*(x.double() for x in inputs))
        actual = operation(*(x.to(device, dtype) for x in inputs)).cpu().double()
        if not (actual - expected).abs().max() <= TOLERANCE * expected.abs().max():  # NaN fails too
            wrong.append(name)
    return wrong


def describe(device: Any) -> str:
    version = f"PyTorch {torch.__version__}"
    if device.type != "cuda":
        return f"{device.type.upper()}, {version}"
    name = torch.cuda.get_device_name(device)
    if torch.version.hip:
        return f"{name}, {version}, ROCm {torch.version.hip}"
    major, minor = torch.cuda.get_device_capability(device)
    return f"{name} (sm_{major}{minor}), {version}, CUDA {torch.version.cuda}"


def compute(device: Any) -> str:
    if wrong := wrong_results(device, torch.float32):
        raise ArithmeticError(f"wrong result from the {wrong[0]}")
    # ComfyUI avoids half precision on the older GPUs that get it wrong.
    if device.type != "cpu" and (wrong := wrong_results(device, torch.float16)):
        report("warning", f"The {wrong[0]} gives wrong results in half precision, so some models may produce black frames.")
    return describe(device)


def try_triton(device: Any) -> None:
    """Uses a child process, because a failing compiler or kernel can take its process with it."""
    script = os.path.join(os.path.dirname(__file__), "comfyume_triton")
    try:
        with tempfile.TemporaryDirectory(dir=os.path.expanduser("~")) as cache:
            env = {"TRITON_CACHE_DIR": cache, **os.environ}
            result = subprocess.run([sys.executable, script, str(device)], env=env, capture_output=True, timeout=TRITON_SECONDS, check=False)
        if result.returncode == 0:
            return
        error = (result.stderr.decode(errors="replace").strip().splitlines() or [f"exit code {result.returncode}"])[-1]
    except subprocess.TimeoutExpired:
        error = f"no result after {TRITON_SECONDS} seconds"
    except OSError as failure:
        error = str(failure)
    report("warning", f"Triton doesn't work, so torch.compile and SageAttention will fail: {error}")


def check(device: Any) -> None:
    report("started", str(device))
    result = ThreadPoolExecutor(1).submit(compute, device)
    try:
        description = result.result(COMPUTE_SECONDS)
    except Exception as error:
        report("failed", f"{type(error).__name__}: {error}" if result.done() else f"no result after {COMPUTE_SECONDS} seconds")
        os._exit(1)  # ComfyUI would catch an exception, and Python would wait for a thread that hangs.
    if device.type == "cuda" and os.environ.pop("COMFYUME_CHECK_TRITON", ""):
        try_triton(device)
    report("passed", description)


if __name__ == "__main__":
    check(torch.device("cpu" if "--cpu" in sys.argv else "mps" if torch.backends.mps.is_available() else "cuda"))
else:
    import comfy.model_management

    check(comfy.model_management.get_torch_device())

NODE_CLASS_MAPPINGS: dict[str, Any] = {}
