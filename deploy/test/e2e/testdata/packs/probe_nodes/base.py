"""What the nodes have in common."""

import hashlib
import re
import time
import urllib.request
from pathlib import Path

import comfy.model_management

SERVER = "http://server.invalid"  # The test substitutes its loopback server.
MARKER = re.compile(rb"content-of-\w+")
TEXT = ("STRING", {})


class Node:
    CATEGORY = "test"
    FUNCTION = "run"
    RETURN_TYPES = ("STRING",)
    REQUIRED = {}
    HIDDEN = {}

    @classmethod
    def INPUT_TYPES(cls):
        return {"required": cls.REQUIRED, "hidden": cls.HIDDEN}


def markers(content):
    return " ".join(sorted({marker.decode() for marker in MARKER.findall(content)}))


def identify(path):
    """Returns a file's digest and the test's markers in it, and nothing else of its content."""
    try:
        content = Path(path).read_bytes()
    except OSError as error:
        return f"unreadable ({error.strerror})"
    return f"sha256:{hashlib.sha256(content).hexdigest()} {markers(content)}"


def wait_at_gate(name):
    """Waits until the test opens a gate, and returns the test's message."""
    while True:
        comfy.model_management.throw_exception_if_processing_interrupted()
        with urllib.request.urlopen(f"{SERVER}/gates/{name}") as response:
            if response.status == 200:
                return response.read().decode()
        time.sleep(0.05)
