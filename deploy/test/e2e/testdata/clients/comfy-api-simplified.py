# Knows a name and a password, and takes the address apart: the token is the password.
import os, sys
from comfy_api_simplified import ComfyApiWrapper, ComfyWorkflowWrapper

api = ComfyApiWrapper(os.environ["GATEWAY"], "anybody", os.environ["TOKEN"])
up = api.upload_image(sys.argv[1])
workflow = ComfyWorkflowWrapper({
    "1": {"class_type": "LoadImage", "inputs": {"image": up["name"]}, "_meta": {"title": "in"}},
    "9": {"class_type": "SaveImage", "inputs": {"images": ["1", 0], "filename_prefix": "simple"}, "_meta": {"title": "out"}},
})
(made,) = api.queue_and_wait_images(workflow, "out").values()
open(sys.argv[2], "wb").write(made)
