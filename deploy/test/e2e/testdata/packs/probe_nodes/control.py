"""Nodes that show results, and let the test pause, crash and time a job."""

import logging
import os
import time

from app.logger import get_logs
from server import PromptServer

from .base import TEXT, Node, markers, wait_at_gate


class ProbeShow(Node):
    REQUIRED = {"text": TEXT}
    OUTPUT_NODE = True

    def run(self, text):
        return {"ui": {"text": [text]}, "result": (text,)}


class ProbeGate(Node):
    REQUIRED = {"gate": TEXT, "after": TEXT}

    def run(self, gate, after):
        message = wait_at_gate(gate)
        if message == "crash":
            os._exit(9)
        return (message,)


class ProbeLog(Node):
    REQUIRED = {"text": TEXT}

    def run(self, text):
        logging.warning("Processing %s", text)
        return (text,)


class ProbeRecords(Node):
    """Returns the markers in the log or the history that ComfyUI keeps in memory."""

    REQUIRED = {"records": (["log", "history"],), "after": TEXT}

    def run(self, records, after):
        queue = PromptServer.instance.prompt_queue
        content = list(get_logs()) if records == "log" else [queue.get_history(), queue.get_current_queue()]
        return (markers(repr(content).encode()),)


class ProbeClock(Node):
    """Stands in for a GPU's work, and returns when that began and ended, in milliseconds."""

    REQUIRED = {"file": TEXT, "gate": TEXT, "seconds": ("FLOAT", {}), "job": ("INT", {})}

    def run(self, file, gate, seconds, job):
        began = time.monotonic()
        os.stat(file)
        if gate:
            wait_at_gate(gate)
        time.sleep(seconds)
        return (f"{began * 1000} {time.monotonic() * 1000}",)
