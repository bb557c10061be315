"""A test-only node that makes a ComfyUI on the CPU behave as if it had lost its CUDA context.

Until the process restarts, every node fails, and so do /system_stats and the clean-up between
jobs. ComfyUI cleans up at most every ten seconds. After a job that took longer, the clean-up
therefore kills the thread that runs jobs. After a shorter one, the next jobs start and fail.
"""

import os
import time
from typing import Any, NoReturn

import comfy.model_management
import execution

# The job waits while this file exists. A test sets the path in its copy of the pack.
HOLD = ""


def illegal_access(*_: Any, **__: Any) -> NoReturn:
    raise RuntimeError(
        "CUDA error: an illegal memory access was encountered\n"
        "CUDA kernel errors might be asynchronously reported at some other API call, so the stacktrace below might be incorrect."
    )


class CorruptCudaContext:
    RETURN_TYPES = ()
    FUNCTION = "corrupt"
    OUTPUT_NODE = True

    @classmethod
    def INPUT_TYPES(cls) -> dict[str, Any]:
        return {"required": {"seconds": ("INT", {"default": 12, "min": 0})}, "optional": {"silently": ("BOOLEAN", {"default": False})}}

    def corrupt(self, seconds: int, silently: bool = False) -> tuple[()]:
        """With silently, this job succeeds: CUDA can report a kernel's error at any later call."""
        time.sleep(seconds)
        while os.path.exists(HOLD):
            time.sleep(0.1)
        for name in ("get_free_memory", "get_total_memory", "soft_empty_cache"):
            setattr(comfy.model_management, name, illegal_access)
        execution.get_output_data = illegal_access
        if not silently:
            illegal_access()
        return ()


NODE_CLASS_MAPPINGS = {"CorruptCudaContext": CorruptCudaContext}
