"""Limits the frames that ComfyUI's cache keeps from earlier jobs, and evicts them before anything else.

ComfyUI's default cache keeps every result until memory is short, and then evicts idle models first.
One take's decoded frames can exceed a gigabyte, so a class would soon reload models at every change
of template. Latents and audio are treated as frames. The running job's results are never touched.

This module imports nothing from ComfyUI.
"""
import contextlib
from collections.abc import Callable, Iterator
from typing import Any

# The share of memory for earlier jobs' frames. It lets a user change a Save node after someone else's job.
MEMORY_SHARE = 0.05
# These caches keep only the running job's results, or as many as the administrator has chosen.
BOUNDED_CACHES = {"HierarchicalCache", "LRUCache", "NullCache"}


def is_tensor(value: Any) -> bool:
    return hasattr(type(value), "untyped_storage")


def is_frames(value: Any) -> bool:
    if isinstance(value, dict):
        return "samples" in value or "waveform" in value
    return hasattr(type(value), "get_components") or (is_tensor(value) and value.ndim >= 3)


def is_model_or_encoding(value: Any) -> bool:
    if isinstance(value, list):  # A text encoding is a list of [tensor, options].
        return any(isinstance(item, list | tuple) for item in value[:1])
    return hasattr(type(value), "state_dict") or bool({"model", "patcher"} & getattr(value, "__dict__", {}).keys())


def tensors_in(value: Any, depth: int = 4) -> Iterator[Any]:
    if is_tensor(value):
        yield value
    elif depth > 0:
        members = value if isinstance(value, dict | list | tuple) else getattr(value, "__dict__", ())
        for member in members.values() if isinstance(members, dict) else members:
            yield from tensors_in(member, depth - 1)


def frame_buffers(outputs: Any) -> dict[int, int]:
    """Returns the sizes of the buffers that a node's frames occupy, by address, because nodes share them.

    It returns none for a node that also outputs a model or a text encoding.
    """
    values = [value for slot in outputs or () for value in (slot if isinstance(slot, list | tuple) else [slot])]
    if any(map(is_model_or_encoding, values)):
        return {}
    buffers = {}
    for tensor in tensors_in([value for value in values if is_frames(value)]):
        with contextlib.suppress(RuntimeError):  # A sparse tensor has no single buffer.
            storage = tensor.untyped_storage()
            buffers[storage.data_ptr()] = storage.nbytes()
    return buffers


def evict_old_frames(cache: Any, budget: float) -> int:
    """Keeps the most recently used frames that fit the budget, and returns the bytes evicted."""
    tables = (cache.cache, cache.used_generation, cache.timestamps, cache.children)
    generation = cache.generation
    old = [key for key in cache.cache if cache.used_generation[key] != generation]
    kept: set[int] = set()
    evicted: dict[int, int] = {}
    for key in sorted(old, key=cache.used_generation.get, reverse=True):
        buffers = {address: size for address, size in frame_buffers(cache.cache[key].outputs).items() if address not in kept}
        if sum(buffers.values()) <= budget:
            budget -= sum(buffers.values())
            kept.update(buffers)
            continue
        evicted.update(buffers)
        for table in tables:
            table.pop(key, None)
    return sum(evicted.values())


class FrameLimit:
    """Applies the limit to a cache, and turns itself off if this ComfyUI's cache works differently."""

    def __init__(self, memory: Callable[[], Any]) -> None:
        self.memory = memory  # like psutil.virtual_memory
        self.failed = False
        self.patched = False
        self.applied_to: tuple[int, int] | None = None  # a cache's ID and generation

    @contextlib.contextmanager
    def disable_on_error(self) -> Iterator[None]:
        try:
            yield
        except Exception:  # Jobs must run without the limit, whatever has changed in ComfyUI.
            self.failed = True

    def before_node(self, caches: Any) -> None:
        """Evicts frames once for each prompt."""
        with self.disable_on_error():
            cache = caches.outputs
            if self.failed or type(cache).__name__ in BOUNDED_CACHES or self.applied_to == (id(cache), cache.generation):
                return
            self.applied_to = id(cache), cache.generation
            if not self.patched:
                self.patch_release(type(cache))
            evict_old_frames(cache, self.memory().total * MEMORY_SHARE)

    def patch_release(self, cache_class: Any) -> None:
        """Makes frames the first to go when ComfyUI needs memory."""
        original = cache_class.ram_release

        def ram_release(cache: Any, *args: Any, **kwargs: Any) -> Any:
            freed = 0
            with self.disable_on_error():
                if not self.failed and self.memory().available < (args[0] if args else kwargs["target"]):
                    freed = evict_old_frames(cache, 0)
            result = original(cache, *args, **kwargs)
            return result + freed if isinstance(result, int | float) else result

        cache_class.ram_release, self.patched = ram_release, True
