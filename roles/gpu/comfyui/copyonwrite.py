"""A startup script, written by comfyume-agent, that keeps node packs from writing to shared models.

folder_paths.models_dir holds a link to each of them. This runs before any pack is imported.
"""
import os
import shutil
import sys
from typing import Any

import folder_paths

MODELS = os.path.join(os.path.realpath(folder_paths.models_dir), "")


def is_in_models(path: str) -> bool:
    return os.path.join(os.path.realpath(path), "").startswith(MODELS)


def copy_on_write(event: str, args: tuple[Any, ...]) -> None:
    """An audit hook that replaces a link with the user's own file before Python writes to it."""
    if event != "open" or isinstance(args[0], int) or not args[2] & (os.O_WRONLY | os.O_RDWR) or args[2] & os.O_EXCL:
        return
    path = os.fsdecode(args[0])
    if not os.path.islink(path) or not is_in_models(os.path.dirname(path)) or is_in_models(path):
        return
    if args[2] & os.O_TRUNC or not os.path.exists(path):
        os.unlink(path)
    else:
        os.replace(shutil.copyfile(path, path + ".part"), path)


sys.addaudithook(copy_on_write)
