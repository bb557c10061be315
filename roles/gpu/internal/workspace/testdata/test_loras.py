"""Tests comfyume_loras with stand-ins for tensors, models and ComfyUI's functions."""
import unittest
from types import SimpleNamespace
from typing import Any

from comfyume_loras import LoRACheck, judge


def tensor(*shape: int) -> Any:
    return SimpleNamespace(shape=shape)


def adapter(rows: int = 24, columns: int = 8, reshape: Any = None) -> Any:
    return SimpleNamespace(name="lora", weights=(tensor(rows, 4), tensor(4, columns), 1.0, None, None, reshape))


def lora(layers: int, prefix: str = "diffusion_model.") -> dict[str, Any]:
    return {f"{prefix}{n}.{part}": tensor(1) for n in range(layers) for part in ("lora_A.weight", "lora_B.weight", "alpha")}


class Model:
    def get_submodule(self, name: str) -> Any:
        return SimpleNamespace() if name == "conv" else SimpleNamespace(out_features=24, in_features=8)


class Verdicts(unittest.TestCase):
    def test_counts_the_layers_that_fit(self) -> None:
        def lokr(rows: int) -> Any:
            return SimpleNamespace(name="lokr", weights=(tensor(2, 2), None, None, None, None, tensor(rows, 1), tensor(1, 4), None, None))

        for name, file, patches, want in [
            ("working", lora(1), {"a.weight": adapter()}, ""),
            ("another model", lora(3), {}, "all"),
            ("another size", lora(1), {"a.weight": adapter(48, 16)}, "all"),
            ("a few unused keys", lora(3), {"a.weight": adapter(), "b.weight": adapter()}, ""),
            ("a few matching keys", lora(3), {"a.weight": adapter(), "b.weight": adapter(48)}, "most"),
            ("text encoder keys", lora(1) | lora(9, "lora_te1_") | lora(9, "text_encoder."), {"a.weight": adapter()}, ""),
            ("only text encoder keys", lora(2, "lora_te_"), {}, "all"),
            ("part of a fused layer", lora(1), {("a.weight", (0, 8, 8)): adapter(8)}, ""),
            ("an enlarged layer", lora(1), {"a.weight": adapter(24, 16, [24, 16])}, ""),
            ("a layer of unknown shape", lora(1), {"conv.weight": adapter(5)}, ""),
            ("a plain difference", {"a.diff": tensor(24, 8)}, {"a.weight": ("diff", (tensor(24, 8),))}, ""),
            ("LoKr", lora(1), {"a.weight": lokr(12)}, ""),
            ("LoKr of another size", lora(1), {"a.weight": lokr(16)}, "all"),
            ("an empty file", {}, {}, ""),
        ]:
            with self.subTest(name):
                self.assertEqual(judge(Model(), file, patches), want)


class Jobs(unittest.TestCase):
    def setUp(self) -> None:
        self.check, self.model = LoRACheck(), Model()
        self.paths = SimpleNamespace(get_full_path=lambda folder, name: name)
        self.comfy = SimpleNamespace(model_lora_keys_unet=lambda model: {}, load_lora=lambda file, patches: patches)
        self.check.install(self.paths, self.comfy)

    def load(self, patches: Any, *names: str) -> None:
        for name in names:
            self.paths.get_full_path("loras", name)
        self.comfy.model_lora_keys_unet(self.model)
        self.assertIs(self.comfy.load_lora(lora(1), patches), patches)

    def test_remembers_a_cached_node_by_its_signature(self) -> None:
        verdicts = self.check.before_node()
        self.load({}, "looks\\bad.safetensors")
        self.load({"a.weight": adapter()}, "good.safetensors")
        failed = {"bad.safetensors": "all"}
        self.assertEqual(self.check.after_job({"5": verdicts}, {"5": 1}), {"5": failed})
        self.assertEqual(self.check.after_job({}, {"5": 2}), {})
        self.assertEqual(self.check.after_job({}, {"7": 1}), {"7": failed})
        self.assertEqual(self.check.after_job({"7": {"bad.safetensors": ""}}, {"7": 1}), {})  # The file was replaced.
        self.assertEqual(self.check.after_job({}, {"7": 1}), {})
        self.assertEqual(self.check.after_job({"5": verdicts}, {}), {"5": failed})  # without a cache

    def test_does_not_guess(self) -> None:
        self.paths.get_full_path("loras", "of-an-earlier-node.safetensors")
        verdicts = self.check.before_node()
        self.load({})
        self.load({}, "one.safetensors", "two.safetensors")
        self.load({"a.weight": object()}, "new-kind-of-patch.safetensors")
        self.load([], "new-kind-of-result.safetensors")
        self.assertEqual(verdicts, {})

    def test_leaves_renamed_functions_alone(self) -> None:
        module = SimpleNamespace()
        LoRACheck().install(module, None)
        self.assertEqual(vars(module), {})


unittest.main()
