"""A saver that works like Video Helper Suite's meta batch: it queues a prompt for each further batch,
and keeps one encoder process open across them."""

import copy
import os
import subprocess
import time
import uuid

import folder_paths
from server import PromptServer

from .base import TEXT, Node, wait_at_gate

encoder = None


def close_encoder():
    """Lets the encoder write its file, and returns whether it was still running."""
    global encoder
    running = encoder is not None and encoder.poll() is None
    if encoder is not None:
        encoder.communicate()
    encoder = None
    return running


def queue_next_batch(node):
    server = PromptServer.instance
    _, _, prompt, *rest = next(iter(server.prompt_queue.currently_running.values()))
    prompt = copy.deepcopy(prompt)
    prompt[node]["inputs"]["batch"] += 1
    server.number += 1
    server.prompt_queue.put((-server.number, str(uuid.uuid4()), prompt, *rest))


class ProbeBatches(Node):
    REQUIRED = {"name": TEXT, "text": TEXT, "batch": ("INT", {}), "batches": ("INT", {}), "seconds": ("FLOAT", {})}
    HIDDEN = {"node": "UNIQUE_ID"}
    OUTPUT_NODE = True

    def run(self, name, text, batch, batches, seconds, node):
        global encoder
        if batch == 0:
            inherited = close_encoder()
            path = os.path.join(folder_paths.get_output_directory(), f"{name}.txt")
            encoder = subprocess.Popen(["sh", "-c", 'text=$(cat); printf %s "$text" >"$0"', path], stdin=subprocess.PIPE, bufsize=0)
            if inherited:
                encoder.stdin.write(b"(an earlier encoder was still running) ")
        encoder.stdin.write(f"{text} {batch};".encode())
        if batch + 1 < batches:
            queue_next_batch(node)
        wait_at_gate(f"{name}-{batch}")
        time.sleep(seconds)
        PromptServer.instance.send_sync("probe_batch", {"batch": str(batch)}, PromptServer.instance.client_id)
        if batch + 1 == batches:
            close_encoder()
        return {"ui": {"text": [f"batch {batch}"]}, "result": (text,)}
