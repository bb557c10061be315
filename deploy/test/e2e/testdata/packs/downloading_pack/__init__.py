"""A test-only pack that writes its settings when it is imported, and downloads weights on first use."""

import hashlib
from pathlib import Path
from typing import Any

import folder_paths
import torch.hub

SERVER = "http://server.invalid"  # The test substitutes its loopback server.
PACK = Path(__file__).parent
SETTINGS = PACK / "settings.txt"

if not SETTINGS.exists():
    SETTINGS.write_text("defaults")


class DownloadWeights:
    CATEGORY = "test"
    FUNCTION = "run"
    RETURN_TYPES = ("STRING",)

    @classmethod
    def INPUT_TYPES(cls):
        return {"required": {"weights": (["pack.pth", "models.pth", "cache.pth"],), "attempt": ("INT", {})}}

    def run(self, weights, attempt):
        folder = {
            "pack.pth": PACK / "ckpts",
            "models.pth": Path(folder_paths.models_dir, "downloading_pack"),
            "cache.pth": Path(torch.hub.get_dir(), "checkpoints"),
        }[weights]
        path = folder / weights
        if not path.exists():
            folder.mkdir(parents=True, exist_ok=True)
            torch.hub.download_url_to_file(f"{SERVER}/downloads/{weights}", str(path), progress=False)
        return (f"{SETTINGS.read_text()} {hashlib.sha256(path.read_bytes()).hexdigest()}",)


def trained_folder() -> Path:
    return Path(folder_paths.models_dir, "trained")


class TrainWeights:
    """Downloads on first use, like a trainer or a frame interpolator. The agent can't tell which it is."""

    CATEGORY = "test"
    FUNCTION = "run"
    RETURN_TYPES = ("STRING",)

    @classmethod
    def INPUT_TYPES(cls) -> dict[str, Any]:
        return {"required": {"number": ("INT", {}), "attempt": ("INT", {})}, "optional": {"image": ("IMAGE",), "model": ("MODEL",)}}

    def run(self, number: int, **_: Any) -> tuple[str]:
        path = trained_folder() / f"trained-{number}.pth"
        if not path.exists():
            path.parent.mkdir(parents=True, exist_ok=True)
            torch.hub.download_url_to_file(f"{SERVER}/downloads/base.pth", str(path), progress=False)
        return (path.name,)


class ListTrainedWeights:
    CATEGORY = "test"
    FUNCTION = "run"
    RETURN_TYPES = ("STRING",)

    @classmethod
    def INPUT_TYPES(cls) -> dict[str, Any]:
        return {"required": {"attempt": ("INT", {})}}

    def run(self, attempt: int) -> tuple[str]:
        return (" ".join(sorted(path.name for path in trained_folder().glob("*"))),)


NODE_CLASS_MAPPINGS = {node.__name__: node for node in (DownloadWeights, TrainWeights, ListTrainedWeights)}
