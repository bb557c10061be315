"""A custom node, written by comfyume-agent at every start, that separates the jobs of one ComfyUI.

The agent swaps the job's folders, then calls POST /comfyume/begin. It calls POST /comfyume/end
before it swaps them again. In between, this module keys ComfyUI's caches by user, gives the user's
nodes their own IDs, runs prompts that a node pack queues under the job's own ID, and notes what each
node wrote or downloaded, and which LoRAs did not fit. It cancels the job's asynchronous nodes when
the job is stopped, fails or ends.

It replaces several internal functions of ComfyUI, so the agent tests it at every start.
"""
import asyncio
import collections
import contextlib
import dataclasses
import functools
import gc
import importlib
import json
import multiprocessing.resource_sharer
import os
import re
import shutil
import socket
import ssl
import sys
import tempfile
import threading
import time
import urllib.parse
from collections.abc import Callable, Iterator
from typing import Any

import app.logger
import execution
import folder_paths
import nodes
import psutil
from aiohttp import web
from comfy.cli_args import args as command_line
from comfy.model_management import InterruptProcessingException
from comfy_execution.graph_utils import is_link
from server import PromptServer

sys.path.append(os.path.join(os.path.dirname(os.path.dirname(__file__)), "lib"))
from comfyume_frames import FrameLimit
from comfyume_loras import LoRACheck
from comfyume_node_ids import NodeIDs
from comfyume_tasks import JobTasks

# Values of these types hold their data in memory. Any other may be the path of a temporary file.
IN_MEMORY_TYPES = {"IMAGE", "MASK", "LATENT", "CONDITIONING", "AUDIO", "MODEL", "CLIP", "VAE", "INT", "FLOAT", "BOOLEAN"}
# File times come from a clock that can lag by this many seconds.
FILE_CLOCK_TICK = 0.02
# A socket's path has at most 103 bytes on macOS, and multiprocessing adds 32 to the temporary folder's.
MAX_SOCKET_FOLDER = 70
# Tells the agent to clean /dev/shm after the job. It is a file so that it survives a crash.
SHARED_MEMORY_MARKER = "tmp/.comfyume-shm"
# Paid nodes log every request here. No result refers to these files, and they go with the workspace.
API_LOGS = "temp/api_logs/"
# The type of ComfyUI's binary messages that show text on a node.
PROGRESS_TEXT = 3


@dataclasses.dataclass
class Job:
    id: str
    dir: str
    keys: dict[str, str]  # by node ID; "" lets users share the node
    other: str  # the key of nodes that are created while the job runs
    no_files: str  # the key of nodes that can name none of the user's files
    ids: NodeIDs
    clear_caches: bool  # the cache patches do not work in this ComfyUI
    called: set[str] = dataclasses.field(default_factory=set)  # patches
    tasks: JobTasks = dataclasses.field(default_factory=lambda: JobTasks(nodes.interrupt_processing))
    client_id: str | None = None
    prompts: int = 0
    closed: bool = False  # it failed, was interrupted or has reported its end
    files: set[str] = dataclasses.field(default_factory=set)
    written: dict[str, list[str]] = dataclasses.field(default_factory=dict)
    downloads: list[tuple[int, int]] = dataclasses.field(default_factory=list)
    signatures: dict[str, int] = dataclasses.field(default_factory=dict)
    transient: set[str] = dataclasses.field(default_factory=set)  # nodes whose results may point into this workspace
    loras: dict[str, dict[str, str]] = dataclasses.field(default_factory=dict)  # the verdicts of the nodes that ran


server = PromptServer.instance
queue = server.prompt_queue
job: Job | None = None
ended_jobs: collections.deque[str] = collections.deque(maxlen=100)
expired: dict[int, str] = {}  # result signature -> the job that made its cached value unusable
network_calls = 0
node_started = 0.0  # on the monotonic clock
after_job = contextlib.ExitStack()
frame_limit = FrameLimit(lambda: psutil.virtual_memory())  # The memory node replaces that function.
socket_folder: str | None = None  # the job's, if its own temporary folder's path is too long
lora_check = LoRACheck()
lora_check.install(folder_paths, sys.modules.get("comfy.lora"))


def after_call(owner: Any, name: str, action: Callable[[Any], None]) -> None:
    original = getattr(owner, name)

    def wrapper(self: Any, *args: Any, **kwargs: Any) -> Any:
        try:
            return original(self, *args, **kwargs)
        finally:
            action(self)

    setattr(owner, name, wrapper)


patches: list[str] = []  # every job that succeeds should call each of these


def patch(label: str, owner: Any, replacement: Callable[..., Any]) -> Any:
    """Replaces the function that the label ends with, and returns the original. If there is none,
    the patch is never called, which the job's report shows."""
    patches.append(label)
    name = label.rpartition(".")[2]

    def counted(*args: Any, **kwargs: Any) -> Any:
        if (current := job) is not None:
            current.called.add(label)
        return replacement(*args, **kwargs)

    original = getattr(owner, name, None)
    if original is not None:
        setattr(owner, name, counted)
    return original


# Caches


def cache_key(node_id: str) -> str | None:
    return job.keys.get(job.ids.restore(node_id), job.other) if job else None


def node_class(prompt: Any, node_id: str) -> Any:
    return nodes.NODE_CLASS_MAPPINGS[prompt.get_node(node_id)["class_type"]]


def is_paid(node: Any) -> bool:
    return str(getattr(node, "RELATIVE_PYTHON_MODULE", "")).startswith("comfy_api_nodes.")


def text_output_is_linked(prompt: Any, node_id: str) -> bool:
    texts = [[node_id, slot] for slot, kind in enumerate(node_class(prompt, node_id).RETURN_TYPES) if kind == "STRING"]
    return any(value in texts for other in prompt.all_node_ids() for value in prompt.get_node(other)["inputs"].values() if is_link(value))


async def node_signature(self: Any, prompt: Any, node_id: str, *args: Any, **kwargs: Any) -> list[Any]:
    """Adds the node's key, which every node after it inherits."""
    return [*await plain_node_signature(self, prompt, node_id, *args, **kwargs), cache_key(node_id)]


async def result_signature(self: Any, prompt: Any, node_id: str, *args: Any, **kwargs: Any) -> tuple[Any, str | None]:
    """Makes a node run again if its files went away with an earlier workspace. This is not inherited."""
    signature = await plain_result_signature(self, prompt, node_id, *args, **kwargs)
    if job is None:
        return signature, None
    job.signatures[node_id] = hash(signature)
    node = node_class(prompt, node_id)
    if is_paid(node):  # Running it again costs money. Its results are in memory, but a text may name a file.
        return signature, expired.get(hash(signature)) if text_output_is_linked(prompt, node_id) else None
    if getattr(node, "OUTPUT_NODE", False):
        return signature, job.id
    return signature, expired.get(hash(signature))


def instance_key(self: Any, node_id: str) -> tuple[Any, str | None]:
    """Separates node objects too, because loaders remember what they loaded by its path. A shared
    loader keeps its object when a setting, and with it its internal ID, changes."""
    key = plain_instance_key(self, node_id)
    return job.ids.restore(key) if job else key, cache_key(node_id)


def used_instance_keys(self: Any) -> list[Any]:
    return [self.get_data_key(node_id) for node_id in self.keys]


caching = None
with contextlib.suppress(ImportError):
    caching = importlib.import_module("comfy_execution.caching")
if not getattr(command_line, "cache_none", False):
    results, instances = getattr(caching, "CacheKeySetInputSignature", None), getattr(caching, "CacheKeySetID", None)
    plain_node_signature = patch("caching.get_immediate_node_signature", results, node_signature)
    plain_result_signature = patch("caching.get_node_signature", results, result_signature)
    plain_instance_key = patch("caching.get_data_key", instances, instance_key)
    patch("caching.get_used_keys", instances, used_instance_keys)

# What each node writes and downloads


def list_files(root: str, below: str = "", skip: tuple[str, ...] = ()) -> Iterator[str]:
    try:
        with os.scandir(os.path.join(root, below)) as listing:
            entries = list(listing)
    except OSError:
        return
    for entry in entries:
        if entry.name in skip or entry.is_symlink():
            continue
        if entry.is_dir():
            yield from list_files(root, below + entry.name + "/")
        else:
            yield below + entry.name


def workspace_files(current: Job) -> set[str]:
    found = list_files(current.dir, skip=("input", "models"))  # Thousands of input frames would slow every node.
    return {name for name in found if not name.startswith(API_LOGS)}


def inherits_transient(current: Job, prompt: Any, node_id: str) -> bool:
    for value in prompt.get_node(node_id)["inputs"].values():
        if is_link(value) and value[0] in current.transient:
            types = list(getattr(node_class(prompt, value[0]), "RETURN_TYPES", ()))
            slot = int(value[1])
            if slot >= len(types) or str(types[slot]) not in IN_MEMORY_TYPES:
                return True
    return False


def takes_free_text(prompt: Any, node_id: str) -> bool:
    """Reports whether the user could have chosen what the node downloads, or where it writes."""
    declared = node_class(prompt, node_id).INPUT_TYPES()
    specs = {**declared.get("required", {}), **declared.get("optional", {})}
    for name, value in prompt.get_node(node_id)["inputs"].items():
        if isinstance(value, bool | int | float) or value == "":
            continue
        spec: Any = specs.get(name) or ("*",)
        options = spec[1].get("options") if spec[0] == "COMBO" and len(spec) > 1 else spec[0]
        if isinstance(options, list | tuple):
            if value not in options:
                return True
        elif not is_link(value) or str(spec[0]) == "*" or "STRING" in str(spec[0]):
            return True
    return False


def receives_user_content(current: Job, prompt: Any, node_id: str) -> bool:
    """Reports whether the user's text, media or models reach the node, directly or through other nodes."""
    pending, seen = [node_id], {node_id}
    while pending:
        upstream = pending.pop()
        if cache_key(upstream) not in ("", current.no_files) or takes_free_text(prompt, upstream):
            return True
        sources = {value[0] for value in prompt.get_node(upstream)["inputs"].values() if is_link(value)}
        pending += sources - seen
        seen |= sources
    return False


async def execute_unless_cancelled(current: Job, prompt: Any, node_id: str, run: Callable[[], Any]) -> Any:
    """Runs a node, and cancels the job's other nodes if it fails or the job was stopped meanwhile."""
    result = execution.ExecutionResult.FAILURE, {"node_id": prompt.get_real_node_id(node_id)}, InterruptProcessingException()
    if not current.tasks.cancelled:
        with contextlib.suppress(asyncio.CancelledError):  # It would end ComfyUI's thread for prompts.
            result = await run()
    if current.tasks.cancelled or result[0] == execution.ExecutionResult.FAILURE:
        current.tasks.cancel_now()
    return result


async def execute(prompt_server: Any, prompt: Any, caches: Any, node_id: str, *args: Any, **kwargs: Any) -> Any:
    global node_started
    frame_limit.before_node(caches)
    current, calls, started = job, network_calls, time.time_ns()
    node_started = time.monotonic()
    verdicts = lora_check.before_node()
    run = functools.partial(plain_execute, prompt_server, prompt, caches, node_id, *args, **kwargs)
    if current is None:
        return await run()
    result = await execute_unless_cancelled(current, prompt, node_id, run)
    if verdicts:
        current.loras.setdefault(prompt.get_display_node_id(node_id), {}).update(verdicts)
    new_files = workspace_files(current) - current.files
    if new_files:
        current.files |= new_files
        current.written.setdefault(current.ids.restore(prompt.get_display_node_id(node_id)), []).extend(sorted(new_files))
    node = node_class(prompt, node_id)
    saves_in_background = is_paid(node) and getattr(node, "OUTPUT_NODE", False)  # Another node may be credited with its files.
    if new_files or saves_in_background or inherits_transient(current, prompt, node_id):
        current.transient.add(node_id)
    if network_calls != calls and result[0] == execution.ExecutionResult.SUCCESS and not receives_user_content(current, prompt, node_id):
        current.downloads.append((started, time.time_ns()))
        await asyncio.sleep(FILE_CLOCK_TICK)  # The next node's files must have later times.
    return result


def names_shared_memory(value: Any, depth: int = 6) -> bool:
    """Looks for the last part of /dev/shm only, because a node may join it to another input."""
    if isinstance(value, str | os.PathLike):
        return re.search(r"\bshm\b", str(value)) is not None
    if isinstance(value, dict | list | tuple) and depth > 0:
        return any(names_shared_memory(item, depth - 1) for item in (value.values() if isinstance(value, dict) else value))
    return False


async def get_output_data(*args: Any, **kwargs: Any) -> Any:
    """Sees a node's inputs once its links have been resolved, and the tasks that it starts."""
    if names_shared_memory([args, kwargs]):
        mark_shared_memory()
    with job.tasks.track() if job else contextlib.nullcontext():
        return await plain_get_output_data(*args, **kwargs)


def watch_shared_memory(event: str, args: tuple[Any, ...]) -> None:
    """An audit hook for a pack that chooses /dev/shm itself. It does not see compiled libraries' files."""
    if event in ("open", "os.mkdir", "os.rename"):
        path = args[1 if event == "os.rename" else 0]
        if isinstance(path, str | os.PathLike) and str(path).startswith("/dev/shm/") and not str(path).startswith("/dev/shm/pymp-"):
            mark_shared_memory()


def mark_shared_memory() -> None:
    if (current := job) is not None and not current.dir.startswith("/dev/shm/"):  # There, marking would call the audit hook again.
        marker = os.path.join(current.dir, SHARED_MEMORY_MARKER)
        os.makedirs(os.path.dirname(marker), exist_ok=True)
        open(marker, "ab").close()


def count_network_call(connection: socket.socket) -> None:
    global network_calls
    if connection.family != socket.AF_UNIX:  # A trainer reaches its data loaders that way, and its weights are private.
        network_calls += 1
        if (lag := node_started + FILE_CLOCK_TICK - time.monotonic()) > 0:
            time.sleep(lag)  # Otherwise, a quick download's file could appear older than its node.


plain_execute = patch("execution.execute", execution, execute)
plain_get_output_data = patch("execution.get_output_data", execution, get_output_data)
sys.addaudithook(watch_shared_memory)
after_call(socket.socket, "connect", count_network_call)
after_call(ssl.SSLSocket, "send", count_network_call)  # for a connection that is reused

# Prompts that a node pack queues


def put(item: tuple[Any, ...]) -> None:
    """Queues every prompt under the job's ID, so that the agent sees one job."""
    number, prompt_id, prompt, extra_data, outputs, *rest = item
    with queue.mutex:
        if job is None or prompt_id in ended_jobs:
            raise RuntimeError("This ComfyUI only runs jobs from the workshop's queue.")
        if job.closed:
            return
        if job.prompts == 0:
            job.client_id = extra_data.get("client_id")
        elif job.client_id is not None:
            extra_data = {**extra_data, "client_id": job.client_id}
        job.prompts += 1
        plain_put((number, job.id, *job.ids.renumber(prompt, extra_data, outputs), *rest))


def close_job(current: Job) -> None:
    with queue.mutex:
        current.closed = True
        queue.wipe_queue()
    current.tasks.cancel()


def task_done(*args: Any, **kwargs: Any) -> None:
    """Keeps the outputs of the job's earlier prompts in its history, and stops the job at a failure."""
    with queue.mutex:
        earlier = queue.history.get(job.id) if job else None
        plain_task_done(*args, **kwargs)
        entry = queue.history.get(job.id) if job else None
        if job is None or entry is None:
            return
        entry["outputs"] = {job.ids.restore(node): job.ids.restore(output, within_text=False) for node, output in entry["outputs"].items()}
        entry.update({section: job.ids.restore(entry[section]) for section in ("meta", "status") if section in entry})
        for section in ("outputs", "meta") if earlier else ():
            entry[section] = {**(earlier or {}).get(section, {}), **entry.get(section, {})}
        if not (entry.get("status") or {}).get("completed"):
            close_job(job)
        if job.clear_caches and not queue.queue:
            queue.set_flag("free_memory", True)  # ComfyUI acts on it before it takes the next prompt.


def send_sync(event: Any, data: Any, *args: Any, **kwargs: Any) -> None:
    """Reports the end of the job only after its last prompt."""
    last = event == "executing" and isinstance(data, dict) and data.get("node") is None and "prompt_id" in data
    if last or event == "execution_success":
        with queue.mutex:
            if queue.queue:
                return
            if last and job and data["prompt_id"] == job.id:  # The next job may have begun already.
                job.closed = True
    if (current := job) is not None:
        data = current.ids.restore_progress_text(bytes(data)) if event == PROGRESS_TEXT else current.ids.restore(data)
        if event == "executing":  # Packs put it into binary previews, and ComfyUI greets a new socket with it.
            server.last_node_id = current.ids.restore(server.last_node_id)
    plain_send(event, data, *args, **kwargs)


@web.middleware  # type: ignore[untyped-decorator]
async def stop_whole_job(request: Any, handler: Any) -> Any:
    """ComfyUI would ignore an interrupt between two of a job's prompts, or while its nodes wait for a service."""
    if request.method == "POST" and request.path in ("/interrupt", "/api/interrupt") and job and job.prompts:
        body = await request.read()
        if job and job.id.encode() in body:
            close_job(job)
    return await handler(request)


plain_put = patch("queue.put", queue, put)
plain_task_done = patch("queue.task_done", queue, task_done)
plain_send = patch("server.send_sync", server, send_sync)
server.app.middlewares.append(stop_whole_job)

# The self-check's nodes, which exist only while it runs


class SelfCheckLoader:
    """Remembers its first file, as ComfyUI's LoRA loader does."""

    RETURN_TYPES = ("STRING",)
    FUNCTION = "load"
    text: str | None = None

    @classmethod
    def INPUT_TYPES(cls) -> dict[str, Any]:
        return {"required": {"name": ("STRING",), "outside": ("STRING",)}}

    def load(self, name: str, outside: str) -> tuple[str]:
        if self.text is None:
            with open(name, encoding="utf-8") as file:  # relative to the working folder
                self.text = file.read()
        try:
            with open(outside, encoding="utf-8") as file:
                return (file.read(),)
        except OSError:
            return (self.text,)


class SelfCheckModel:
    """Loads a tiny model, and gives each load its own ID."""

    RETURN_TYPES = ("STRING", "MODEL")
    FUNCTION = "load"

    @classmethod
    def INPUT_TYPES(cls) -> dict[str, Any]:
        return {"required": {"name": ("STRING",)}}

    def load(self, name: str) -> tuple[str, Any]:
        report_spare_memory()
        torch, patcher = importlib.import_module("torch"), importlib.import_module("comfy.model_patcher")
        cpu = torch.device("cpu")
        return name + os.urandom(8).hex(), patcher.ModelPatcher(torch.nn.Linear(1, 1), load_device=cpu, offload_device=cpu)


def report_spare_memory() -> None:
    """Keeps the available memory above the cache's thresholds until the job ends. During an update, the
    current version's models may fill the machine, and even a good release would evict the test model."""
    thresholds, measure = getattr(command_line, "cache_ram", None), psutil.virtual_memory
    if isinstance(thresholds, list) and thresholds:
        floor = int((max(thresholds) + 1) * 2**30)
        psutil.virtual_memory = lambda: measure()._replace(available=max(measure().available, floor))
        after_job.callback(setattr, psutil, "virtual_memory", measure)


class SelfCheckSaver:
    RETURN_TYPES = ()
    FUNCTION = "save"
    OUTPUT_NODE = True

    @classmethod
    def INPUT_TYPES(cls) -> dict[str, Any]:
        return {"required": {"name": ("STRING",), "text": ("STRING",)}}

    def save(self, name: str, text: str) -> tuple[()]:
        with open(os.path.join(folder_paths.get_output_directory(), name), "w", encoding="utf-8") as file:
            file.write(text)
        return ()


class SelfCheckWaiter:
    """Waits as a paid node does, but never looks at the interrupt flag. Meanwhile, it keeps writing
    its name and the job's key into a file and a status text."""

    RETURN_TYPES = ()
    FUNCTION = "wait"
    OUTPUT_NODE = True

    @classmethod
    def INPUT_TYPES(cls) -> dict[str, Any]:
        return {"required": {"name": ("STRING",), "ending": ("STRING",)}, "hidden": {"key": "API_KEY_COMFY_ORG"}}

    async def wait(self, name: str, ending: str, key: str | None) -> tuple[()]:
        for _ in range(3000 if ending == "late" else 3):
            SelfCheckSaver().save(name, name)
            server.send_progress_text(f"{name} {key}", name)
            await asyncio.sleep(0.01)
        if ending == "failure":
            raise InterruptProcessingException()  # Any other exception would put a traceback into the log.
        return SelfCheckSaver().save(f"{name}.finished", "")


SELF_CHECK_NODES = {f"Comfyume{node.__name__}": node for node in (SelfCheckLoader, SelfCheckModel, SelfCheckSaver, SelfCheckWaiter)}

# Libraries that expect their files and child processes to last


def reset_compiler() -> None:
    """torch.compile starts new workers only if it stopped the old ones itself, and remembers files in HOME."""
    settings: Any = sys.modules.get("torch._inductor.config")
    if hasattr(settings, "cpp_cache_precompile_headers"):  # They are kept in the job's temporary folder.
        settings.cpp_cache_precompile_headers = False
    # Newer versions apply that setting only to this thread, so also forget the headers' paths.
    precompile: Any = getattr(sys.modules.get("torch._inductor.codecache"), "_precompile_header", None)
    if hasattr(precompile, "cache_clear"):
        precompile.cache_clear()
    compiler = sys.modules.get("torch._inductor.async_compile")
    if compiler is None or not hasattr(compiler, "shutdown_compile_workers"):
        return
    pools: set[Any] = getattr(compiler, "_pool_set", set())
    while pools:  # Stopping them takes seconds. The agent kills them sooner.
        threading.Thread(target=pools.pop().shutdown, daemon=True).start()
    compiler.shutdown_compile_workers()
    if clear_caches := getattr(sys.modules.get("torch._inductor.utils"), "clear_caches", None):
        clear_caches()


def multiprocessing_settings() -> dict[str, Any]:
    return getattr(multiprocessing.current_process(), "_config", {})


def prepare_multiprocessing() -> None:
    global socket_folder
    if len(os.fsencode(tempfile.gettempdir())) > MAX_SOCKET_FOLDER:
        with contextlib.suppress(OSError):  # Most jobs need no socket.
            socket_folder = tempfile.mkdtemp(prefix="pymp-", dir="/dev/shm" if sys.platform == "linux" else "/tmp")
            multiprocessing_settings()["tempdir"] = socket_folder


def reset_multiprocessing() -> None:
    """Forgets the job's temporary folder, and the socket in it through which tensors reach child processes."""
    global socket_folder
    sharer: Any = vars(multiprocessing.resource_sharer)["_resource_sharer"]
    try:
        sharer.stop(timeout=1)
    except (OSError, EOFError):  # The job deleted the socket.
        sharer.__init__()
    multiprocessing_settings().pop("tempdir", None)
    if socket_folder is not None:
        shutil.rmtree(socket_folder, ignore_errors=True)
        socket_folder = None


# Routes


def busy() -> Any:
    """A running workflow can reach these routes too, so they refuse while one runs."""
    return web.Response(status=409, text="A job is running.") if queue.get_tasks_remaining() else None


@functools.cache
def freeze_startup_objects() -> None:
    """Exempts what was loaded at the start, before any model, from garbage collection.

    ComfyUI collects after every job that takes over ten seconds, and the GPU waits meanwhile.
    """
    gc.collect()
    gc.freeze()


async def begin(request: Any) -> Any:
    global job
    asked = await request.json()
    if (refusal := busy()) is not None:
        return refusal
    os.chdir(asked["dir"])
    prepare_multiprocessing()
    folder_paths.filename_list_cache.clear()
    if asked.get("self_check"):
        nodes.NODE_CLASS_MAPPINGS.update(SELF_CHECK_NODES)
        freeze_startup_objects()
    ids = NodeIDs(asked["no_files"], {node_id for node_id, key in asked["keys"].items() if key == ""})
    job = Job(asked["id"], asked["dir"], asked["keys"], asked["other"], asked["no_files"], ids, asked.get("clear_caches", False))
    job.files = workspace_files(job)
    return web.json_response({})


def forget_job_state() -> None:
    after_job.close()
    queue.wipe_history()
    folder_paths.filename_list_cache.clear()
    for name in SELF_CHECK_NODES:
        nodes.NODE_CLASS_MAPPINGS.pop(name, None)
    for entry in list(app.logger.get_logs() or ()):  # /internal/logs would show the job's file names
        entry["m"] = "\n"
    reset_compiler()
    reset_multiprocessing()


async def end(request: Any) -> Any:
    global job
    asked = await request.json()
    report: dict[str, Any] = {}
    if job and asked["id"] in ("", job.id) and busy() is None and not await job.tasks.finish():
        report["still_running"] = True
    with queue.mutex:
        if (refusal := busy()) is not None:
            return refusal
        if job and asked["id"] not in ("", job.id):  # a late request about an earlier job
            return web.json_response({})
        ended, job = job, None
    if ended is not None:
        ended_jobs.append(ended.id)
        expired.update({ended.signatures[node_id]: ended.id for node_id in ended.transient if node_id in ended.signatures})
        report |= {"prompts": ended.prompts, "written": ended.written, "downloads": ended.downloads, "frames_unlimited": frame_limit.failed}
        report["bypassed"] = [label for label in patches if label not in ended.called]
        unapplied = lora_check.after_job(ended.loras, ended.signatures)
        if entry := queue.history.get(ended.id):
            number, prompt_id, _, _, outputs = entry["prompt"][:5]
            report["history"] = {**entry, "prompt": [number, prompt_id, {}, {}, ended.ids.restore(outputs)]}  # The agent has the workflow.
            report["history"]["used"] = {"unapplied_loras": {ended.ids.restore(node_id): names for node_id, names in unapplied.items()}}
    forget_job_state()
    os.chdir(asked["dir"])
    return web.Response(text=json.dumps(report, default=str), content_type="application/json")


async def web_files(_: Any) -> Any:
    """Lists every file in the node packs' web folders."""
    paths = [f"/extensions/{pack}/{name}" for pack, root in nodes.EXTENSION_WEB_DIRS.items() for name in list_files(root)]
    return web.json_response({"files": sorted(urllib.parse.quote(path) for path in paths)})


server.routes.post("/comfyume/begin")(begin)
server.routes.post("/comfyume/end")(end)
server.routes.get("/comfyume/web")(web_files)
os.umask(0o077)  # Another GPU's ComfyUI must not read this one's files in /dev/shm.

NODE_CLASS_MAPPINGS: dict[str, Any] = {}
