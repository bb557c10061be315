# Reads all nodes of the server and makes Python of them.
import os, subprocess, sys
from comfy_script.runtime import load, Workflow

load(os.environ["LOCAL"])
from comfy_script.runtime.nodes import EmptyImage, SaveImage

with Workflow():
    made = SaveImage(EmptyImage(16, 16, 1, 0x0A141E), "script")
# The test has paused the queue. Resume it now that the client has read the job's ID.
subprocess.run([os.environ["AGENT"], "queue", "resume", "--state-dir", os.environ["AGENT_STATE"]], check=True)
result = made.wait()
# ComfyScript sends a whole output as a query, and can't encode the metadata that ComfyUI 0.40 added. See programs.md.
result._output["images"][0].pop("metadata", None)
result[0].save(sys.argv[2])
