"""Follows jobs through ComfyUI's WebSocket messages, and samples the GPU and memory meanwhile."""

import asyncio
import collections
import contextlib
import itertools
import json
import re
import shutil
import statistics
import subprocess
import time
from collections.abc import AsyncIterator
from dataclasses import dataclass, field

import aiohttp
import psutil
from servers import CLIENT_ID, USERS, Graph, Server

# The first pattern that matches a node's class gives its phase.
PHASES = {"load": "Loader", "text": "TextEncode", "sample": "SamplerCustom|KSampler$", "decode": "Decode", "save": "Save|CreateVideo", "other": ""}
SAMPLE_MS = 100
JOB_SECONDS = 3600


@dataclass(frozen=True)
class Mark:
    """The start of a node, or of the time after the last one."""

    node: str | None
    at: float
    threads: dict[int, float]  # CPU seconds so far, by thread


@dataclass
class Run:
    marks: list[Mark] = field(default_factory=list)
    ended: float = 0
    failure: str = ""
    done: asyncio.Event = field(default_factory=asyncio.Event)

    def phases(self, graph: Graph, next_job: Mark) -> tuple[dict[str, float], dict[str, float]]:
        """Returns each phase's wall time, and the CPU time of the job's busiest thread, which is the executing one."""
        # A workshop announces a result once it is stored, which can be after the next job has started.
        marks = [*(mark for mark in self.marks if mark.at < next_job.at), next_job]
        first, last = marks[0].threads, marks[-1].threads
        executing = max(first.keys() & last.keys(), key=lambda thread: last[thread] - first[thread])
        wall, thread = dict.fromkeys(PHASES, 0.0), dict.fromkeys(PHASES, 0.0)
        for start, end in itertools.pairwise(marks):
            node_class = graph.get(start.node or "", {}).get("class_type", "")
            phase = next(name for name, pattern in PHASES.items() if re.search(pattern, node_class))
            wall[phase] += end.at - start.at
            thread[phase] += end.threads[executing] - start.threads[executing]
        return wall, thread


class Monitor:
    def __init__(self, server: Server) -> None:
        self.comfyui: psutil.Process = server.comfyui()
        self.runs: dict[str, Run] = collections.defaultdict(Run)
        self.gpu: list[tuple[float, float, float]] = []  # time, percent busy, GB used
        self.ram: list[tuple[float, float]] = []  # time, GB resident

    async def wait(self, job: str) -> Run:
        run = self.runs[job]
        await asyncio.wait_for(run.done.wait(), JOB_SECONDS)
        if run.failure:
            raise RuntimeError(f"a job failed: {run.failure}")
        return run

    async def listen(self, socket: aiohttp.ClientWebSocketResponse) -> None:
        async for message in socket:
            event = json.loads(message.data) if message.type == aiohttp.WSMsgType.TEXT else {}
            kind, data, now = event.get("type"), event.get("data"), time.monotonic()
            if not isinstance(data, dict) or "prompt_id" not in data:
                continue
            run = self.runs[data["prompt_id"]]
            if kind in ("execution_start", "executed") or (kind == "executing" and data.get("node")):
                threads = {thread.id: thread.user_time + thread.system_time for thread in self.comfyui.threads()}
                run.marks.append(Mark(data["node"] if kind == "executing" else None, now, threads))
            elif kind in ("execution_success", "execution_error", "execution_interrupted"):
                run.ended, run.failure = now, "" if kind == "execution_success" else data.get("exception_message", kind)
                run.done.set()

    async def sample_ram(self) -> None:
        while True:
            self.ram.append((time.monotonic(), self.comfyui.memory_info().rss / 1e9))
            await asyncio.sleep(SAMPLE_MS / 1000)

    async def sample_gpu(self) -> None:
        query = ["--id=0", "--query-gpu=utilization.gpu,memory.used", "--format=csv,noheader,nounits", f"--loop-ms={SAMPLE_MS}"]
        process = await asyncio.create_subprocess_exec("nvidia-smi", *query, stdout=subprocess.PIPE)
        assert process.stdout is not None
        try:
            async for line in process.stdout:
                busy, mib = map(float, line.split(b","))
                self.gpu.append((time.monotonic(), busy, mib * 2**20 / 1e9))
        finally:
            process.terminate()

    def load(self, start: float, end: float) -> dict[str, float]:
        """Returns how busy the GPU was in that period, and the peaks of its memory and of ComfyUI's."""
        figures = {"RAM GB": max(used for at, used in self.ram if start <= at <= end)}
        if samples := [sample for sample in self.gpu if start <= sample[0] <= end]:
            figures |= {"busy %": statistics.mean(sample[1] for sample in samples), "GPU GB": max(sample[2] for sample in samples)}
        return figures


@contextlib.asynccontextmanager
async def monitoring(server: Server) -> AsyncIterator[Monitor]:
    monitor = Monitor(server)
    async with contextlib.AsyncExitStack() as stack:
        work = [monitor.sample_ram(), *([monitor.sample_gpu()] if shutil.which("nvidia-smi") else [])]
        for user in USERS if server.password else USERS[:1]:
            socket = server.session.ws_connect(max_msg_size=0, **server.options(user, f"/ws?clientId={CLIENT_ID}"))
            work.append(monitor.listen(await stack.enter_async_context(socket)))
        for coroutine in work:
            stack.callback(asyncio.create_task(coroutine).cancel)
        yield monitor
