"""Tests comfyume_frames with stand-ins for tensors and for ComfyUI's RAMPressureCache."""
import unittest
from types import SimpleNamespace

from comfyume_frames import FrameLimit


class Tensor:
    def __init__(self, size, ndim=4):
        self.size, self.ndim = size, ndim

    def untyped_storage(self):
        return SimpleNamespace(data_ptr=lambda: id(self), nbytes=lambda: self.size)


class Video:
    def __init__(self, images):
        self.components = SimpleNamespace(images=images, audio={"waveform": Tensor(1)})

    def get_components(self):
        return self.components


def model():
    return SimpleNamespace(patcher=Tensor(400))


def encoding():
    return [[Tensor(60, ndim=3), {}]]


class FrameLimitTest(unittest.TestCase):
    def setUp(self):
        class RAMPressureCache:
            def __init__(self):
                self.cache, self.used_generation, self.timestamps, self.children, self.generation = {}, {}, {}, {}, 0

            def ram_release(self, target, free_active=False):
                self.seen_at_release = set(self.cache)
                return 7

        self.memory = SimpleNamespace(total=1000, available=500)  # The budget is 50.
        self.cache, self.limit = RAMPressureCache(), FrameLimit(lambda: self.memory)

    def run_job(self, uses=(), **results):
        cache = self.cache
        cache.generation += 1
        cache.used_generation.update(dict.fromkeys([*uses, *results], cache.generation))
        self.limit.before_node(SimpleNamespace(outputs=cache))
        for key, values in results.items():
            cache.cache[key], cache.timestamps[key] = SimpleNamespace(outputs=[[value] for value in values]), 0

    def expect(self, *keys):
        self.assertFalse(self.limit.failed)
        for table in (self.cache.cache, self.cache.used_generation, self.cache.timestamps):
            self.assertEqual(set(table), set(keys))

    def test_keeps_the_newest_frames_that_fit(self):
        for take in "abc":
            images = Tensor(20)
            self.run_job(**{f"latent_{take}": [{"samples": Tensor(2)}], f"images_{take}": [images], f"video_{take}": [Video(images)]})
        self.run_job()
        self.expect("latent_a", "latent_b", "images_b", "video_b", "latent_c", "images_c", "video_c")

    def test_keeps_frames_of_any_size_for_a_job_that_uses_them(self):
        self.run_job(images=[Tensor(300)])
        self.run_job(uses=["images"], save=[])
        self.cache.ram_release(900)
        self.expect("images", "save")
        self.run_job()
        self.expect("save")

    def test_evicts_frames_before_comfyui_chooses(self):
        self.run_job(
            model=[model()], text=[encoding()], loader=[model(), Tensor(90)], guide=[encoding(), {"samples": Tensor(90)}],
            sigmas=[Tensor(4, ndim=1)], footage=[Tensor(30), 121, {"fps": 24}],
        )
        self.run_job(current=[Tensor(30)])
        self.assertEqual(self.cache.ram_release(500), 7)
        self.assertIn("footage", self.cache.seen_at_release)
        self.assertEqual(self.cache.ram_release(target=501, free_active=True), 37)
        self.assertEqual(self.cache.seen_at_release, {"model", "text", "loader", "guide", "sigmas", "current"})

    def test_turns_itself_off_for_an_unknown_cache(self):
        self.run_job(images=[Tensor(300)])
        del self.cache.children
        self.run_job()
        self.assertTrue(self.limit.failed)
        self.assertEqual(self.cache.ram_release(900), 7)
        self.assertIn("images", self.cache.cache)

    def test_warns_of_a_renamed_method_at_the_first_job(self):
        del type(self.cache).ram_release
        self.run_job()
        self.assertTrue(self.limit.failed)

    def test_ignores_a_cache_that_is_already_bounded(self):
        self.limit.before_node(SimpleNamespace(outputs=type("HierarchicalCache", (), {})()))
        self.assertFalse(self.limit.failed)


unittest.main()
