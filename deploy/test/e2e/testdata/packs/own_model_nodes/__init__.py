"""A test-only pack whose node lists models in rows and in folders of its own, and shows the digests of those chosen."""

import hashlib
import os
from pathlib import Path
from typing import Any

import folder_paths
from comfy_api.latest import _io, io

GROUP = "COMFY_DYNAMICGROUP_V3"
MOTION = "test_motion_lora"

# Packs register folders in both of these ways. The second discards any paths that ComfyUI was started with.
folder_paths.add_model_folder_path("luts", os.path.join(folder_paths.models_dir, "luts"))
folder_paths.folder_names_and_paths[MOTION] = ([os.path.join(folder_paths.models_dir, MOTION)], {".safetensors"})


def expand_group(schema: dict[str, Any], prompt: dict[str, Any], group: Any, _section: str, prefix: list[str]) -> None:
    fields = group[1]["template"]["required"]
    for key in prompt:
        *start, field = key.split(".")
        if start[:-1] == prefix:
            schema["required"][key], schema["dynamic_paths"][key] = fields[field], key


if GROUP not in _io.DYNAMIC_INPUT_LOOKUP:  # ComfyUI 0.45 has it.
    _io.register_dynamic_input_func(GROUP, expand_group)


class OwnModels(io.ComfyNode):
    @classmethod
    def define_schema(cls) -> io.Schema:
        loras = folder_paths.get_filename_list("loras")
        row = {"lora_name": ("COMBO", {"options": loras, "default": (loras or [""])[0], "tooltip": " or ".join(loras)})}
        inputs = [
            io.Custom(GROUP).Input("loras", extra_dict={"template": {"required": row}, "min": 1, "max": 20}),
            io.Combo.Input("motion", options=folder_paths.get_filename_list(MOTION)),
            io.Combo.Input("lut", options=folder_paths.get_filename_list("luts")),
            io.Combo.Input("style", options=[Path(name).stem for name in loras], optional=True),
        ]
        return io.Schema(node_id="OwnModels", inputs=inputs, is_output_node=True)

    @classmethod
    def execute(cls, loras: Any, motion: str, lut: str) -> io.NodeOutput:
        rows = loras.values() if isinstance(loras, dict) else loras
        files = [("loras", row["lora_name"]) for row in rows] + [(MOTION, motion), ("luts", lut)]
        digests = [hashlib.sha256(Path(folder_paths.get_full_path_or_raise(*file)).read_bytes()).hexdigest() for file in files]
        return io.NodeOutput(ui={"text": [" ".join(digests)]})


NODE_CLASS_MAPPINGS = {"OwnModels": OwnModels}
