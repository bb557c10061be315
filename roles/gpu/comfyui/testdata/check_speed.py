"""Checks speed.py against a real ComfyUI. Run it with that ComfyUI's Python: check_speed.py COMFYUI_DIR"""

import io
import os
import runpy
import sys
import unittest
from fractions import Fraction
from unittest import mock

import av
import psutil
import torch

sys.path.insert(0, sys.argv.pop(1))
from comfy.cli_args import args  # noqa: E402

args.cpu = True
from comfy_api.latest import Types  # noqa: E402
from comfy_api.latest._input_impl import video_types  # noqa: E402

Video = video_types.VideoFromComponents
HAS_ENCODER_OPTIONS = hasattr(video_types, "video_encoder_options")


def clip(frames=24, height=256, width=384, channels=3):
    """Returns a moving, grainy picture with values beyond 0 and 1, laid out as a decoder's."""
    torch.manual_seed(1)
    scene = torch.nn.functional.interpolate(torch.rand(1, channels, 12, 16), (height, width + frames), mode="bicubic")[0]
    planes = torch.stack([scene[..., shift : shift + width] for shift in range(frames)], dim=1)
    return (planes + 0.02 * torch.randn(planes.shape)).movedim(0, -1)


def video(images, **options):
    return Video(Types.VideoComponents(images=images, frame_rate=Fraction(24)), **options)


def save(source):
    file = io.BytesIO()
    source.save_to(file, format=Types.VideoContainer.MP4)
    return file.getvalue()


def watch_save(source):
    """Returns the file, the bytes of each frame that went to the encoder, and whether all were contiguous."""
    with mock.patch.object(av, "VideoFrame", wraps=av.VideoFrame) as spy:
        file = save(source)
    arrays = [call.args[0] for call in spy.from_ndarray.call_args_list]
    return file, [array.tobytes() for array in arrays], all(array.flags.c_contiguous for array in arrays)


class SpeedPatches(unittest.TestCase):
    def setUp(self):
        for restore in (mock.patch.dict(vars(video_types)), mock.patch.object(Video, "save_to", Video.save_to), mock.patch.dict(os.environ)):
            restore.start()
            self.addCleanup(restore.stop)

    def install(self):
        with self.assertLogs(level="INFO") as logs:
            runpy.run_path("speed.py")
        return logs.output[-1]

    def test_the_encoder_gets_the_same_frames(self):
        sources = [video(clip()), video(clip(), bit_depth=10), video(clip().half()), video(clip().contiguous()), video(clip(frames=1))]
        plain = [watch_save(source) for source in sources]
        self.assertFalse(plain[0][2], "ComfyUI's frames are contiguous without the patch")
        listed = self.install()
        self.assertIn("frames", listed)
        self.assertEqual("threads" in listed, HAS_ENCODER_OPTIONS)
        for source, (plain_file, plain_frames, _) in zip(sources, plain, strict=True):
            images = source.get_components().images
            file, frames, contiguous = watch_save(source)
            self.assertEqual(len(frames), len(images))
            self.assertTrue(frames == plain_frames, "the frames differ")
            self.assertTrue(contiguous)
            self.assertLess(len(file), 1.03 * len(plain_file))
            self.assertIs(source.get_components().images, images)
            self.assertEqual(b"sliced_threads=1" in file, b"sliced_threads=1" in plain_file and not HAS_ENCODER_OPTIONS)

    def test_running_out_of_memory_takes_the_plain_path(self):
        plain = watch_save(video(clip()))[1]
        self.install()
        with mock.patch.object(torch.Tensor, "contiguous", side_effect=torch.OutOfMemoryError):
            _, frames, contiguous = watch_save(video(clip()))
        self.assertFalse(contiguous)
        self.assertTrue(frames == plain, "the frames differ")

    def test_a_failed_save_leaves_the_cached_video_unchanged(self):
        self.install()
        images = clip()
        source = video(images)
        self.assertRaises(FileNotFoundError, source.save_to, "no such folder/take.mp4")
        self.assertIs(source.get_components().images, images)

    def test_moved_functions_leave_the_other_patches(self):
        del video_types.VideoFromComponents
        self.assertNotIn("frames", self.install())
        video_types.VideoFromComponents = Video
        vars(video_types).pop("video_encoder_options", None)
        listed = self.install()
        self.assertIn("frames", listed)
        self.assertNotIn("threads", listed)

    def test_a_renamed_attribute_takes_the_plain_path(self):
        Video.save_to = lambda self: "saved"
        self.install()
        self.assertEqual(Video.__new__(Video).save_to(), "saved")

    def test_a_patch_can_be_turned_off(self):
        os.environ["SPEED_PATCHES_OFF"] = "frames,threads"
        self.assertNotRegex(self.install(), "frames|threads")
        self.assertFalse(watch_save(video(clip()))[2])

    def test_idle_memory_does_not_grow(self):
        self.install()
        idle = []
        for number in range(50):
            save(video(clip(frames=3, height=704, width=1280 - 128 * (number % 5))))
            idle.append(psutil.Process().memory_info().rss)
        print(f"idle MB after 10 and 50 saves: {max(idle[:10]) >> 20}, {max(idle[-10:]) >> 20}")
        self.assertLess(max(idle[-10:]) - max(idle[:10]), 64 << 20)


unittest.main(warnings="ignore")
