"""Loaders and savers that take paths."""

import json
import os
import tempfile
from pathlib import Path

import folder_paths
from comfy_api.latest import InputImpl

from .base import TEXT, Node, identify


class ProbeLoadPath(Node):
    """Reads one path from each line."""

    REQUIRED = {"path": TEXT}

    def run(self, path):
        return ("\n".join(f"{line}: {identify(line)}" for line in path.splitlines()),)


class ProbeLoadFolder(Node):
    REQUIRED = {"directory": TEXT}

    def run(self, directory):
        return (" ".join(identify(path) for path in sorted(Path(directory).glob("*.png"))),)


class ProbeOpenVideo(Node):
    """Returns a video that is not opened until a later node decodes it."""

    REQUIRED = {"video": TEXT}
    RETURN_TYPES = ("VIDEO",)

    def run(self, video):
        return (InputImpl.VideoFromFile(os.path.abspath(video)),)


class ProbeVideoFrame(Node):
    REQUIRED = {"video": ("VIDEO",), "frame": ("INT", {})}
    RETURN_TYPES = ("IMAGE",)

    def run(self, video, frame):
        images = video.get_components().images
        return (images[frame % len(images)].unsqueeze(0),)


class ProbeColour(Node):
    REQUIRED = {"image": ("IMAGE",)}

    def run(self, image):
        means = image[..., :3].mean(dim=(0, 1, 2)).tolist()
        _, second, first = sorted(means)
        name = ("red", "green", "blue")[means.index(first)] if first - second > 0.08 else "grey"
        return (f"colour={name} {means}",)


class ProbeRememberPath(Node):
    """Reads a file again only when the path changes, as ComfyUI's LoRA loader does."""

    REQUIRED = {"name": TEXT, "attempt": ("INT", {})}
    remembered = (None, None)

    def run(self, name, attempt):
        path = folder_paths.get_annotated_filepath(name)
        if self.remembered[0] != path:
            self.remembered = (path, identify(path))
        return (self.remembered[1],)


class ProbeAppendText(Node):
    REQUIRED = {"file": TEXT, "text": TEXT}
    OUTPUT_NODE = True

    def run(self, file, text):
        path = Path(folder_paths.get_input_directory(), file)
        with path.open("a") as output:
            output.write(f"{text}\n")
        return (path.read_text(),)


class ProbeSaveUnreported(Node):
    REQUIRED = {"filename_prefix": TEXT, "text": TEXT}
    OUTPUT_NODE = True

    def run(self, filename_prefix, text):
        folder, name, counter, _, _ = folder_paths.get_save_image_path(filename_prefix, folder_paths.get_output_directory())
        Path(folder, f"{name}_{counter:05}_.txt").write_text(text)
        return (text,)


class ProbeSavePath(Node):
    """Copies a file to the path in each line, and returns the paths that it could write."""

    REQUIRED = {"source": TEXT, "path": TEXT}
    OUTPUT_NODE = True

    def run(self, source, path):
        content, written = Path(source).read_bytes(), []
        for line in path.splitlines():
            try:
                Path(line).parent.mkdir(parents=True, exist_ok=True)
                Path(line).write_bytes(content)
                written.append(line)
            except OSError:
                pass
        return ("\n".join(written),)


class ProbeSaveToMemory(Node):
    """Copies a file into shared memory, although no input names that folder."""

    REQUIRED = {"source": TEXT, "name": TEXT}

    def run(self, source, name):
        Path("/dev/shm", name).write_bytes(Path(source).read_bytes())
        return ("saved",)


class ProbeFolders(Node):
    """Returns the folders that ComfyUI uses, both as it names them and with links resolved."""

    REQUIRED = {"attempt": ("INT", {})}

    def run(self, attempt):
        folders = [
            os.getcwd(),
            os.path.dirname(os.getcwd()),
            os.path.expanduser("~"),
            os.path.expanduser("~/.cache"),
            os.path.dirname(__file__),
            os.path.dirname(os.path.dirname(__file__)),
            os.path.dirname(folder_paths.__file__),
            tempfile.gettempdir(),
            folder_paths.models_dir,
            folder_paths.get_input_directory(),
            folder_paths.get_output_directory(),
            folder_paths.get_temp_directory(),
            folder_paths.get_user_directory(),
            *folder_paths.get_folder_paths("loras"),
            *(value for name, value in os.environ.items() if "CACHE" in name or name in ("HF_HOME", "TORCH_HOME")),
        ]
        return (json.dumps(sorted({*folders, *map(os.path.realpath, folders)})),)
