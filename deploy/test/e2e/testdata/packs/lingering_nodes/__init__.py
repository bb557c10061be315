"""Nodes that keep running when their job is stopped or has ended."""

import asyncio
import contextlib
import os
import time
from typing import Any

import comfy.model_management
import folder_paths


def write_result(name: str) -> None:
    with open(os.path.join(folder_paths.get_output_directory(), name), "w", encoding="utf-8") as file:
        file.write(name)


class Node:
    RETURN_TYPES: tuple[str, ...] = ()
    FUNCTION = "run"
    OUTPUT_NODE = True

    @classmethod
    def INPUT_TYPES(cls) -> dict[str, Any]:
        return {"required": {}}


class Sampler(Node):
    """Blocks ComfyUI's event loop until it is stopped, as a sampler does."""

    RETURN_TYPES = ("STRING",)
    OUTPUT_NODE = False  # ComfyUI starts asynchronous nodes before it.

    @classmethod
    def INPUT_TYPES(cls) -> dict[str, Any]:
        return {"required": {"image": ("IMAGE",)}}

    def run(self, image: Any) -> tuple[str]:
        while True:
            comfy.model_management.throw_exception_if_processing_interrupted()
            time.sleep(0.2)


class Thread(Node):
    """Leaves a thread of the event loop running, which writes a file two seconds later."""

    async def run(self) -> tuple[()]:
        def work() -> None:
            time.sleep(2)
            write_result("thread.txt")

        asyncio.get_running_loop().run_in_executor(None, work)
        await asyncio.sleep(0.2)
        return ()


class Stubborn(Node):
    """Leaves a task that ignores cancellation, and keeps writing a file."""

    async def run(self) -> tuple[()]:
        async def work() -> None:
            while True:
                with contextlib.suppress(asyncio.CancelledError, OSError):
                    await asyncio.sleep(0.05)
                    write_result("stubborn.txt")

        self.task = asyncio.create_task(work())
        await asyncio.sleep(0.2)
        return ()


NODE_CLASS_MAPPINGS = {"LingeringSampler": Sampler, "LingeringThread": Thread, "LingeringStubborn": Stubborn}
