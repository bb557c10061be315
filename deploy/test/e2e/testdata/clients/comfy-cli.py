# The official command line: knows host and port only.
import json, os, subprocess, sys, tempfile, urllib.request

graph = {
    "1": {"class_type": "EmptyImage", "inputs": {"width": 16, "height": 16, "batch_size": 1, "color": 0x0A141E}},
    "9": {"class_type": "SaveImage", "inputs": {"images": ["1", 0], "filename_prefix": "cli"}},
}
with tempfile.NamedTemporaryFile("w", suffix=".json") as f:
    json.dump(graph, f)
    f.flush()
    host, port = os.environ["LOCAL"].removeprefix("http://").split(":")
    said = subprocess.run([sys.executable, "-m", "comfy_cli", "--skip-prompt", "--json", "run", "--workflow", f.name, "--wait", "--host", host, "--port", port], capture_output=True, text=True)
answer = json.loads(said.stdout.splitlines()[-1])
assert answer["ok"], said
urllib.request.urlretrieve(answer["data"]["outputs"][0], sys.argv[2])
