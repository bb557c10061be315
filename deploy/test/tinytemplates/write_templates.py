"""Copies the workshop's templates with a smaller size, and with model links to a test server.

Nodes, connections, steps, seeds, prompts and model names stay as they are. Without a source, the
matching templates of ComfyUI's official package are used, so run this with ComfyUI's own Python.
"""

import argparse
import importlib.metadata
import json
from pathlib import Path
from typing import Any

MODEL_HUB = "https://huggingface.co"

# The widths, heights and frame count that the templates come with, and what each becomes.
SMALLER = {1024: 128, 1280: 256, 720: 128, 121: 25, 1536: 256}
TRUE_SIZE = {121: 9}
MEGAPIXELS = 0.02
SIZE_NODES = {"EmptyImage", "PrimitiveInt", "ResizeImageMaskNode", "ResizeImagesByLongerEdge"}

# The official counterpart of each workshop template, by the workshop's file name.
OFFICIAL = {
    "flux2_klein_4b_text_to_image.json": "image_flux2_klein_text_to_image.json",
    "flux2_klein_9b_text_to_image.json": "image_flux2_text_to_image_9b.json",
    "ltx2_text_to_video.json": "video_ltx2_t2v.json",
    "ltx2_text_to_video_distilled.json": "video_ltx2_t2v_distilled.json",
}
OFFICIAL_PACKAGE = "comfyui-workflow-templates-json"


def official_templates(wanted: dict[str, str]) -> dict[str, Path]:
    """Returns the paths of installed official templates, given their file names."""
    files = importlib.metadata.files(OFFICIAL_PACKAGE) or []
    installed = {file.name: Path(str(file.locate())) for file in files}
    missing = sorted(set(wanted.values()) - set(installed))
    if missing:
        raise SystemExit(f"{OFFICIAL_PACKAGE} does not have {', '.join(missing)}")
    return {name: installed[official] for name, official in wanted.items()}


def shrink(template: dict[str, Any], sizes: dict[int, int]) -> None:
    """Changes each size both inside its subgraph and on the node that stands for the subgraph."""
    subgraphs = template.get("definitions", {}).get("subgraphs", [])
    types = SIZE_NODES | {subgraph["id"] for subgraph in subgraphs}
    for graph in [template, *subgraphs]:
        for node in graph["nodes"]:
            if node["type"] in types | {"ImageScaleToTotalPixels"}:
                node.pop("widgets_values_named", None)  # It would override the new sizes.
            if node["type"] in types and "widgets_values" in node:
                node["widgets_values"] = [
                    sizes.get(value, value) for value in node["widgets_values"]
                ]
            elif node["type"] == "ImageScaleToTotalPixels":
                node["widgets_values"][1] = MEGAPIXELS


def main() -> None:
    parser = argparse.ArgumentParser(description="Write small copies of the templates.")
    parser.add_argument("target", type=Path, help="the folder to write the copies into")
    parser.add_argument("server", help="the address that replaces the model hub's in every link")
    parser.add_argument("source", type=Path, nargs="?", help="the folder with the templates")
    parser.add_argument("--official", help="the file name of one official template to copy instead")
    parser.add_argument("--true-size", action="store_true", help="only shorten the videos")
    parser.add_argument("--unchanged", action="store_true", help="keep every size")
    options = parser.parse_args()

    if options.official:
        paths = official_templates({options.official: options.official})
    elif options.source is None:
        paths = official_templates(OFFICIAL)
    elif options.target.resolve() == options.source.resolve():
        parser.error("the copies need a folder of their own")
    else:
        paths = {path.name: path for path in sorted(options.source.glob("*.json"))}
    if not paths:
        parser.error(f"there are no templates in {options.source}")

    options.target.mkdir(parents=True, exist_ok=True)
    for name, path in paths.items():
        text = path.read_text(encoding="utf-8")
        template = json.loads(text.replace(MODEL_HUB, options.server.rstrip("/")))
        if not options.unchanged:
            shrink(template, TRUE_SIZE if options.true_size else SMALLER)
        (options.target / name).write_text(json.dumps(template), encoding="utf-8")


if __name__ == "__main__":
    main()
