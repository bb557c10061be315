"""Starts the two sides of the benchmark: a plain ComfyUI, and a workshop that runs the same one."""

import asyncio
import contextlib
import json
import os
import secrets
import socket
import subprocess
import sys
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, TypeVar

import aiohttp
import psutil

T = TypeVar("T")
Graph = dict[str, dict[str, Any]]

USERS = [f"user00{n}" for n in range(1, 5)]
CLIENT_ID = "bench"
START_SECONDS = 600


@dataclass(frozen=True)
class Setup:
    agent: Path
    comfyui: Path
    models: Path
    templates: Path
    scratch: Path
    comfyui_args: list[str]


@dataclass
class Server:
    """A ComfyUI API. In a workshop, each user has their own address and password."""

    session: aiohttp.ClientSession
    address: str
    process: psutil.Process
    password: str | None = None

    def options(self, user: str, path: str) -> dict[str, Any]:
        if self.password is None:
            return {"url": self.address + path}
        return {"url": f"{self.address}/{user}{path}", "auth": aiohttp.BasicAuth(user, self.password)}

    async def read(self, user: str, path: str, body: object = None, **query: str) -> bytes:
        async with self.session.request("GET" if body is None else "POST", json=body, params=query, **self.options(user, path)) as response:
            data = await response.read()
            if response.status >= 400:
                raise RuntimeError(f"{path} returned {response.status}: {data[:1000]!r}")
            return data

    async def call(self, user: str, path: str, body: object = None, **query: str) -> Any:
        return json.loads(await self.read(user, path, body, **query))

    def comfyui(self) -> psutil.Process:
        """Returns the newest process that runs ComfyUI's main.py."""
        family = [self.process, *self.process.children(recursive=True)]
        return [process for process in family if any(word.endswith("main.py") for word in process.cmdline())][-1]


async def wait_for(what: str, attempt: Callable[[], Awaitable[T]], process: psutil.Process) -> T:
    deadline, failure = time.monotonic() + START_SECONDS, None
    while time.monotonic() < deadline and process.status() != psutil.STATUS_ZOMBIE:
        try:
            if result := await attempt():
                return result
        except (aiohttp.ClientError, RuntimeError) as error:
            failure = error
        await asyncio.sleep(0.25)
    raise RuntimeError(f"gave up waiting for {what}; the logs are in the scratch folder") from failure


def free_port() -> int:
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        return listener.getsockname()[1]


@contextlib.asynccontextmanager
async def running(command: list[str], log: Path, port: int, env: dict[str, str] | None = None) -> AsyncIterator[Server]:
    with log.open("w") as output:
        process = psutil.Popen(command, env=env, stdout=output, stderr=subprocess.STDOUT)
    try:
        async with aiohttp.ClientSession() as session:
            yield Server(session, f"http://127.0.0.1:{port}", process)
    finally:
        process.terminate()
        process.wait()


@contextlib.asynccontextmanager
async def plain(setup: Setup) -> AsyncIterator[Server]:
    port = free_port()
    command = [sys.executable, str(setup.comfyui / "main.py"), "--port", str(port), "--models-directory", str(setup.models)]
    async with running(command + setup.comfyui_args, setup.scratch / "plain.log", port) as server:
        await wait_for("ComfyUI", lambda: server.call("", "/api/system_stats"), server.process)
        yield server


@contextlib.asynccontextmanager
async def workshop(setup: Setup, name: str, off: str, comfyui_args: list[str]) -> AsyncIterator[Server]:
    """Starts a new workshop, without the speed patches that are named in off."""
    port, password = free_port(), secrets.token_hex()
    env = os.environ | {f"USER_CREDENTIALS_{user.upper()}": f"{user}:{password}" for user in USERS}
    env |= {"ADMIN_PASSWORD": password, "COMFYUME_STATE_DIR": str(setup.scratch / name), "COMFYUME_NODE_DOCS": "false", "SPEED_PATCHES_OFF": off}
    if "hugepages" in off:
        env["THP_MEM_ALLOC_ENABLE"] = "0"
    nowhere = f"http://127.0.0.1:{port}"  # The benchmark must not download models.
    command = [
        str(setup.agent),
        "--dev",
        f"--gateway-listen=127.0.0.1:{port}",
        f"--site-listen=127.0.0.1:{free_port()}",
        f"--comfyui-port={free_port()}",
        f"--comfyui-dir={setup.comfyui}",
        f"--comfyui-python={sys.executable}",
        f"--comfyui-args={' '.join(setup.comfyui_args + comfyui_args)}",
        "--comfyui-env=SPEED_PATCHES_OFF,THP_MEM_ALLOC_ENABLE",
        f"--models-dir={setup.models}",
        f"--templates={setup.templates}",
        *(f"--{service}={nowhere}" for service in ("huggingface-url", "pack-registry", "package-index")),
    ]

    async def gpu_is_idle() -> bool:
        listing = await asyncio.create_subprocess_exec(setup.agent, "worker", "ls", env=env, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        return b"idle" in (await listing.communicate())[0].lower()

    async with running(command, setup.scratch / f"{name}.log", port, env) as server:
        server.password = password
        await wait_for("the workshop's GPU", gpu_is_idle, server.process)
        yield server
