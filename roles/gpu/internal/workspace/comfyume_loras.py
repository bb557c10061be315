"""Finds LoRAs that don't fit their model. ComfyUI only logs that, and renders without them.

The log can't be used: it doesn't name the file, and is silent once the loader's result is cached.
If ComfyUI's functions or data are not as expected here, there is no verdict and the job continues.

This module imports nothing from ComfyUI.
"""

import contextlib
import functools
import math
import re
import weakref
from collections.abc import Callable
from typing import Any

# A model-only loader leaves a LoRA's text encoder layers unused, and an alpha is not a weight.
OPTIONAL_KEY = re.compile(r"^(lora_(prior_)?te|te\d?[._]|text_enc)|\.alpha$")

Verdicts = dict[str, str]  # how much of each file was not applied: "all", "most" or ""


def product_size(whole: Any, up: Any, down: Any) -> int:
    return int(math.prod(whole.shape) if whole is not None else up.shape[0] * math.prod(down.shape[1:]))


def fits(model: Any, target: Any, patch: Any) -> bool:
    """Compares a patch with its linear layer, whose weight may be quantised to another shape. Others are assumed to fit."""
    key, offset = (target, None) if isinstance(target, str) else target[:2]
    with contextlib.suppress(AttributeError):
        layer, w = model.get_submodule(key.removesuffix(".weight")), patch.weights
        shape = [layer.out_features, layer.in_features]
        if offset is not None:
            shape[offset[0]] = offset[2]
        if patch.name == "lokr":
            return product_size(w[0], w[3], w[4]) * product_size(w[1], w[5], w[6]) == math.prod(shape)
        if patch.name == "loha" or (patch.name == "lora" and w[5] is None):  # With w[5], it enlarges the layer.
            return product_size(None, w[0], w[1]) == math.prod(shape)
    return True


def judge(model: Any, lora: dict[str, Any], patches: dict[Any, Any]) -> str:
    applied, total = 0, sum(not OPTIONAL_KEY.search(key) for key in lora)
    for target, patch in patches.items():
        if fits(model, target, patch):
            weights = patch[1] if isinstance(patch, tuple) else patch.weights
            applied += max(1, sum(hasattr(weight, "shape") for weight in weights))
    return "all" if lora and not applied else "most" if applied < total / 2 else ""


def observe(module: Any, name: str, observer: Callable[..., None]) -> None:
    """Passes each call's result and arguments to the observer, and ignores its errors."""
    if (original := getattr(module, name, None)) is None:
        return

    @functools.wraps(original)
    def wrapper(*args: Any, **kwargs: Any) -> Any:
        result = original(*args, **kwargs)
        with contextlib.suppress(Exception):
            observer(result, *args)
        return result

    setattr(module, name, wrapper)


class LoRACheck:
    """Follows a loader as it finds a file, lists a model's layers and matches the two."""

    def __init__(self) -> None:
        self.failures: dict[int, Verdicts] = {}  # by the signature under which ComfyUI caches the node
        self.before_node()

    def install(self, folder_paths: Any, comfy_lora: Any) -> None:
        observe(folder_paths, "get_full_path", self.found)
        observe(comfy_lora, "model_lora_keys_unet", self.listed)
        observe(comfy_lora, "load_lora", self.matched)

    def before_node(self) -> Verdicts:
        """Returns the verdicts that the node will add to."""
        self.names: set[str] = set()
        self.model: Any = None
        self.verdicts: Verdicts = {}
        return self.verdicts

    def found(self, _: Any, folder: str, name: str) -> None:
        if folder == "loras":
            self.names.add(name.replace("\\", "/").rpartition("/")[2])

    def listed(self, _: Any, model: Any, *rest: Any) -> None:
        self.model = weakref.ref(model)

    def matched(self, patches: dict[Any, Any], lora: dict[str, Any], *rest: Any) -> None:
        names, model, self.names, self.model = self.names, self.model, set(), None
        if len(names) == 1 and model is not None:  # With several names, any of them could be this file.
            self.verdicts[names.pop()] = judge(model(), lora, patches)

    def after_job(self, ran: dict[str, Verdicts], signatures: dict[str, int]) -> dict[str, Verdicts]:
        """Returns a job's failures by node, including those of nodes that came from the cache."""
        report = {}
        for node_id in ran.keys() | signatures.keys():
            remembered = self.failures.get(signatures[node_id], {}) if node_id in signatures else {}
            if failed := {name: part for name, part in ran.get(node_id, remembered).items() if part}:
                report[node_id] = failed
            if node_id in signatures and failed != remembered:
                self.failures[signatures[node_id]] = failed
        return report
