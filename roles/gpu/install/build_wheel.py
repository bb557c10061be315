"""Runs one step of building a wheel (PEP 517), in the build's own folder and without network access.

unpack SOURCE                                  copies a folder or an archive's project to source/
requires FOLDER BACKEND [BACKEND_PATH ...]     writes further build requirements to requires.txt
build FOLDER BACKEND [BACKEND_PATH ...]        writes the wheel to wheel/
"""

import importlib
import os
import shutil
import sys
from pathlib import Path
from typing import Any


def unpack(source: str) -> None:
    if os.path.isdir(source):
        shutil.copytree(source, "source")
        return
    shutil.unpack_archive(source, "unpacked")
    entries = list(Path("unpacked").iterdir())
    os.rename(entries[0] if len(entries) == 1 and entries[0].is_dir() else "unpacked", "source")


def load_backend(folder: str, name: str, *backend_path: str) -> Any:
    os.chdir(folder)
    sys.path[:] = [os.path.abspath(path) for path in backend_path] + [path for path in sys.path if path]
    module, _, attributes = name.partition(":")
    backend = importlib.import_module(module)
    for attribute in filter(None, attributes.split(".")):
        backend = getattr(backend, attribute)
    return backend


def main(step: str, *arguments: str) -> None:
    work = Path.cwd()
    if step == "unpack":
        unpack(*arguments)
    elif step == "requires":
        hook = getattr(load_backend(*arguments), "get_requires_for_build_wheel", list)
        (work / "requires.txt").write_text("\n".join(hook()))
    else:
        (work / "wheel").mkdir()
        load_backend(*arguments).build_wheel(str(work / "wheel"))


main(*sys.argv[1:])
