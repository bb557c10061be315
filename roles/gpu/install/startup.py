"""Runs at the start of an environment's Python, and logs the import of each node pack.

ComfyUI logs nothing before it imports a pack, so without these lines a crash or a hang could not
be traced to one. The agent appends a call to install() when it copies this file.
"""

import faulthandler
import importlib.machinery
import importlib.util
import os
import types
from typing import Any

# An import that takes longer ends the process with a stack dump. The limit is below the ten
# minutes of silence after which the agent stops ComfyUI without one.
IMPORT_SECONDS: float = 8 * 60
STDERR = 2


def log(event: str, pack: str) -> None:
    # The leading newline ends any progress bar that the pack left unfinished.
    os.write(STDERR, f"\n[comfyume] node pack {pack}: {event}\n".encode())


class PackLoader(importlib.machinery.SourceFileLoader):
    loading = False

    def exec_module(self, module: types.ModuleType) -> None:
        if PackLoader.loading:  # one pack is loading another, and is responsible for it
            super().exec_module(module)
            return
        pack = os.path.basename(os.path.dirname(self.path))
        log("loading", pack)
        PackLoader.loading = True
        faulthandler.dump_traceback_later(IMPORT_SECONDS, exit=True, file=STDERR)
        try:
            super().exec_module(module)
        except Exception:  # ComfyUI survives these, but not SystemExit
            log("failed" if self.path.endswith("__init__.py") else "continuing", pack)
            raise
        else:
            log("loaded", pack)
        finally:
            faulthandler.cancel_dump_traceback_later()
            PackLoader.loading = False


def install(packs: list[str], uses_exr: bool) -> None:
    if uses_exr:  # must be set before the first pack imports OpenCV
        os.environ.setdefault("OPENCV_IO_ENABLE_OPENEXR", "1")
    original = importlib.util.spec_from_file_location

    # ComfyUI loads packs through this function. Import statements do not use it.
    def spec_from_file_location(name: str, location: Any = None, **options: Any) -> Any:
        spec = original(name, location, **options)
        if spec and spec.origin and type(spec.loader) is importlib.machinery.SourceFileLoader:
            folder, file = os.path.split(spec.origin)
            if os.path.basename(folder) in packs and file in ("__init__.py", "prestartup_script.py"):
                spec.loader = PackLoader(name, spec.origin)
        return spec

    importlib.util.spec_from_file_location = spec_from_file_location
