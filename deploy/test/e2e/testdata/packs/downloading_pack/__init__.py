"""A test-only pack that writes its settings when it is imported, and downloads weights on first use."""

import hashlib
from pathlib import Path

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


NODE_CLASS_MAPPINGS = {"DownloadWeights": DownloadWeights}
