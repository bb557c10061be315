"""A test-only pack whose nodes handle files the way popular packs do.

None of the loaders defines IS_CHANGED, so ComfyUI's cache alone would give one user another's result.
"""

from . import batches, control, eviction, files, memory, models

NODE_CLASS_MAPPINGS = {
    name: value for module in (batches, control, eviction, files, memory, models) for name, value in vars(module).items() if name.startswith("Probe")
}
