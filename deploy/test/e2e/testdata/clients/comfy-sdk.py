# Comfy's own SDK over the API v2, without a proxy: a picture goes up, a workflow refers to it.
import os, sys

os.environ["COMFY_BASE_URL"] = os.environ["WORKSHOP"]
from comfy_sdk import Comfy

with Comfy(api_key=os.environ["TOKEN"]) as comfy:
    picture = comfy.assets.from_file(sys.argv[1])
    graph = {
        "1": {"class_type": "LoadImage", "inputs": {"image": picture}},
        "9": {"class_type": "SaveImage", "inputs": {"images": ["1", 0], "filename_prefix": "sdk"}},
    }
    if os.environ["SKETCH"]:  # it has a node that takes its time
        graph["2"] = {"class_type": "SketchSlow", "inputs": {"image": ["1", 0], "seconds": 2, "steps": 8}}
        graph["9"]["inputs"]["images"] = ["2", 0]
    job = comfy.submit(comfy.workflows.from_json(graph))
    heard = [type(event).__name__ for event in job.events()]
    assert heard[-2:] == ["OutputReady", "StatusChange"], heard
    assert not os.environ["SKETCH"] or {"Progress", "Preview"} < set(heard), heard
    job.result().outputs[0].to_file(sys.argv[2])
