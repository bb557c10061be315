"""Nodes that keep state in module variables, and that look themselves up in the workflow."""

import json
import os

import execution
import folder_paths
from server import PromptServer

from .base import TEXT, Node, identify

loaded = {}
executed_inputs = {}
map_node = execution._async_map_node_over_list


async def recording_map_node(prompt_id, node_id, node, inputs, *args, **options):
    executed_inputs[node_id] = {name: values[0] for name, values in inputs.items() if values and isinstance(values[0], str)}
    return await map_node(prompt_id, node_id, node, inputs, *args, **options)


execution._async_map_node_over_list = recording_map_node


class ProbeCachedModel(Node):
    """Caches models by file name, as Easy-Use's loaders do."""

    REQUIRED = {"name": TEXT, "attempt": ("INT", {})}

    def run(self, name, attempt):
        if name not in loaded:
            loaded[name] = identify(folder_paths.get_full_path_or_raise("loras", name))
        return (loaded[name],)


class ProbeParameters(Node):
    """Recalls the inputs of cached nodes by their IDs, as LoRA Manager's saver does."""

    REQUIRED = {"image": ("IMAGE",), "attempt": ("INT", {})}
    HIDDEN = {"prompt": "PROMPT"}

    def run(self, image, attempt, prompt):
        return (json.dumps([executed_inputs.get(node_id) for node_id in prompt]),)


class ProbeFindSelf(Node):
    """Finds its title in the workflow, reports it in two ways and saves the metadata, as video savers do."""

    HIDDEN = {"node": "UNIQUE_ID", "prompt": "PROMPT", "info": "EXTRA_PNGINFO"}
    OUTPUT_NODE = True

    def run(self, node, prompt, info):
        [title] = [n["title"] for n in info["workflow"]["nodes"] if str(n["id"]) == node]
        server = PromptServer.instance
        server.send_sync("probe_found", {"node": node, "last": server.last_node_id}, server.client_id)
        with open(os.path.join(folder_paths.get_output_directory(), "metadata.json"), "w") as file:
            json.dump({"prompt": prompt, **info}, file, separators=(",", ":"))
        return {"ui": {"text": [f"{title} {prompt[node]['class_type']}"]}, "result": (title,)}


class ProbeLastText(Node):
    """Returns every text that it has been given. Only a restart keeps users apart here."""

    REQUIRED = {"text": TEXT}
    texts = []

    def run(self, text):
        self.texts.append(text)
        return (" ".join(self.texts),)
