# Reads all nodes of the server and makes Python of them.
import os, subprocess, sys
from comfy_script.runtime import load, Workflow

load(os.environ["LOCAL"])
from comfy_script.runtime.nodes import EmptyImage, SaveImage

with Workflow():
    made = SaveImage(EmptyImage(16, 16, 1, 0x0A141E), "script")
# The test has paused the queue. Resume it now that the client has read the job's ID.
subprocess.run([os.environ["AGENT"], "queue", "resume", "--state-dir", os.environ["AGENT_STATE"]], check=True)
made.wait()[0].save(sys.argv[2])
