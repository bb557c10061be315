# Reads all nodes of the server and makes Python of them.
import os, sys
from comfy_script.runtime import load, Workflow

load(os.environ["LOCAL"])
from comfy_script.runtime.nodes import EmptyImage, SaveImage

with Workflow(wait=True):
    made = SaveImage(EmptyImage(16, 16, 1, 0x0A141E), "script")
made.wait()[0].save(sys.argv[2])
