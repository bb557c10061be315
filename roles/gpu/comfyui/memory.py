"""A custom node, written by comfyume-agent at every start, that shows ComfyUI its memory limit.

ComfyUI frees cached results and pinned weights when psutil reports little available memory, but
psutil describes the whole machine. The agent keeps a file beside this one with two numbers: the
limit, and the size to which this process may grow while the other ComfyUIs stay as they are.
"""
import os
import sys
from typing import Any

import psutil

ALLOWANCE_FILE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "memory-allowance")
NODE_CLASS_MAPPINGS: dict[str, Any] = {}

machine_memory = psutil.virtual_memory


def own_size() -> int:
    """Measure this process as the agent does, so that freeing memory has an immediate effect."""
    with open("/proc/self/status", "rb") as status:
        return sum(int(line.split()[1]) << 10 for line in status if line.startswith((b"RssAnon:", b"RssShmem:", b"VmSwap:")))


def limited_memory() -> Any:
    memory = machine_memory()
    try:
        with open(ALLOWANCE_FILE, "rb") as file:
            limit, allowance = map(int, file.read().split())
        available = max(0, allowance - own_size())
    except (OSError, ValueError):
        return memory
    return memory._replace(total=min(memory.total, limit), available=min(memory.available, available))


psutil.virtual_memory = limited_memory

# ComfyUI has already derived this from the whole machine's memory.
management: Any = sys.modules.get("comfy.model_management")
if getattr(management, "MAX_PINNED_MEMORY", 0) > 0:
    management.MAX_PINNED_MEMORY = min(management.MAX_PINNED_MEMORY, limited_memory().total * 0.9)
