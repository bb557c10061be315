"""A custom node, written by comfyume-agent at every start, that lets every loader find a user's own models.

The agent puts them in the job's models/FOLDER. Node packs register their folders while they load, or even
later, so those cannot be in the list of model folders with which ComfyUI is started.
"""
import os
from typing import Any

import folder_paths
from aiohttp import web
from server import PromptServer

JOB_MODELS = os.path.join(os.path.dirname(folder_paths.get_input_directory()), "models")
NOT_MODELS = {"custom_nodes", "configs", "datasets"}

added: set[str] = set()


def update_search_paths() -> None:
    """Searches each of the job's folders only while it exists, because some packs fail on a missing one."""
    for name, entry in list(folder_paths.folder_names_and_paths.items()):
        paths = entry[0] if isinstance(entry, tuple | list) and entry else None
        if not isinstance(name, str) or name in NOT_MODELS or not isinstance(paths, list):
            continue
        own = os.path.join(JOB_MODELS, name)
        exists = os.path.isdir(own)
        if exists and own not in paths:
            paths.append(own)  # Last, so a shared model wins over a private one of the same name.
            added.add(own)
        elif not exists and own in added and own in paths:
            paths.remove(own)
        else:
            continue
        folder_paths.filename_list_cache.clear()


@web.middleware  # type: ignore[untyped-decorator]
async def before_request(request: Any, handler: Any) -> Any:
    """The agent makes a request after each swap of workspaces, and before it uses the new one."""
    update_search_paths()
    return await handler(request)


PromptServer.instance.app.middlewares.append(before_request)

NODE_CLASS_MAPPINGS: dict[str, Any] = {}
