"""Runs the workshop's templates through the workshop and through a plain ComfyUI, and compares them.

Run this with ComfyUI's own Python. deploy/guide/performance.md describes the method.
"""

import argparse
import asyncio
import contextlib
import copy
import hashlib
import io
import itertools
import shlex
import shutil
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import av
from measure import PHASES, Monitor, monitoring
from servers import CLIENT_ID, USERS, Graph, Server, Setup, plain, wait_for, workshop

FIXTURE = Path(__file__).resolve().parent.parent / "tinytemplates"
LTX_SHARED = ["latent_upscale_models/ltx-2-spatial-upscaler-x2-1.0", "text_encoders/gemma_3_12B_it_fp4_mixed"]
# The models that each template loads.
TEMPLATES = {
    "ltx2_text_to_video_distilled": ["checkpoints/ltx-2-19b-distilled", *LTX_SHARED],
    "ltx2_text_to_video": ["checkpoints/ltx-2-19b-dev-fp8", "loras/ltx-2-19b-distilled-lora-384", *LTX_SHARED],
    "flux2_klein_4b_text_to_image": ["diffusion_models/flux-2-klein-base-4b", "text_encoders/qwen_3_4b", "vae/flux2-vae"],
    "flux2_klein_9b_text_to_image": ["diffusion_models/flux-2-klein-base-9b-fp8", "text_encoders/qwen_3_8b_fp8mixed", "vae/flux2-vae"],
}
SPEED_PATCHES = "hugepages,memory,frames,threads"
PROMPT = "A ferry leaves the wharf at dawn while gulls circle above its wake and the camera tracks slowly along the rail." * 3
LOSSLESS = {"format": "mp4", "format.codec": "h264", "format.codec.encoding": "re-encode", "format.codec.encoding.crf": 0}
COLUMNS = ["takes/h", "ratio", *PHASES, "decode CPU", "save CPU", "busy %", "GPU GB", "RAM GB", "first", "MB"]
HOLD_MEMORY = """import sys, torch
held = torch.empty(max(0, torch.cuda.mem_get_info()[0] - int(float(sys.argv[1]) * 1e9)), dtype=torch.uint8, device="cuda")
print(flush=True)
sys.stdin.read()"""


@dataclass
class Workload:
    """One template, as drafts, full renders or stills."""

    template: str
    kind: str
    graph: Graph = field(default_factory=dict)  # what Film queued in the first workshop

    async def prompt_field(self, server: Server) -> Any:
        form = await server.call(USERS[0], "/workshop/new", template=f"{self.template}.json")
        return next((setting for setting in form["fields"] if setting.get("role") == "prompt"), None)

    async def run_first(self, server: Server) -> float:
        """Runs a job that has to load the models, and returns its seconds."""
        if self.graph:
            job = await submit(server, USERS[0], self.graph)
        else:
            prompt = await wait_for("a form with a prompt", lambda: self.prompt_field(server), server.process)
            value = {"node": prompt["node"], "widget": prompt["widget"], "value": PROMPT}
            request = {"template": f"{self.template}.json", "values": [value], "draft": self.kind == "draft"}
            job = (await server.call(USERS[0], "/workshop/new", request))["jobs"][0]
        entry = await history(server, USERS[0], job)
        self.graph = self.graph or entry["prompt"][2]
        times = [data["timestamp"] for _, data in entry["status"]["messages"]]
        return (max(times) - min(times)) / 1000

    def take(self, number: int) -> Graph:
        """Returns the graph with a prompt and seeds of its own, so that nothing after the loaders is cached."""
        graph = copy.deepcopy(self.graph)
        for inputs in (node["inputs"] for node in graph.values()):
            inputs |= {name: f"Take {number}, {self.kind}. {PROMPT}" for name, value in inputs.items() if value == PROMPT}
            if "noise_seed" in inputs:
                inputs["noise_seed"] = number
        return graph


async def submit(server: Server, user: str, graph: Graph) -> str:
    return (await server.call(user, "/api/prompt", {"prompt": graph, "client_id": CLIENT_ID}))["prompt_id"]


async def history(server: Server, user: str, job: str) -> Any:
    entry = (await wait_for("a job", lambda: server.call(user, f"/api/history/{job}"), server.process))[job]
    if entry["status"]["status_str"] != "success":
        raise RuntimeError(f"a job failed: {entry['status']['messages'][-1]}")
    return entry


async def result(server: Server, user: str, job: str) -> bytes:
    """Waits for a job, and returns its image or video."""
    outputs = (await history(server, user, job))["outputs"].values()
    file = next(file for output in outputs for file in output.get("images", ()) if file["type"] == "output")
    return await server.read(user, "/api/view", filename=file["filename"], subfolder=file["subfolder"], type="output")


async def picture_digest(server: Server, user: str, graph: Graph) -> str:
    """Saves a job's frames again without loss, because an encoder's threads change a lossy file."""
    graph = copy.deepcopy(graph)
    for node in graph.values():
        if node["class_type"] == "SaveVideo":
            node["inputs"] |= LOSSLESS
    job = await submit(server, user, graph)
    digest = hashlib.sha256()
    with av.open(io.BytesIO(await result(server, user, job))) as media:
        for frame in media.decode():
            digest.update(frame.to_ndarray().tobytes())
    return digest.hexdigest()


async def measure(server: Server, monitor: Monitor, workload: Workload, count: int) -> tuple[dict[str, float], str]:
    """Runs one job that loads the models, and then queues the others together. Each is timed until the next one starts."""
    first = await workload.run_first(server)
    users, graphs = [USERS[number % len(USERS)] for number in range(count + 1)], [workload.take(number) for number in range(count + 1)]
    jobs = [await submit(server, user, graph) for user, graph in zip(users, graphs, strict=True)]
    runs = sorted([await monitor.wait(job) for job in jobs], key=lambda run: run.marks[0].at)
    files = [await result(server, user, job) for user, job in zip(users, jobs, strict=True)]
    start, end = runs[0].marks[0].at, runs[-1].marks[0].at
    wall, thread = zip(*(run.phases(workload.graph, following.marks[0]) for run, following in itertools.pairwise(runs)), strict=True)
    figures = {"takes/h": 3600 * count / (end - start), "first": first, "MB": statistics.mean(map(len, files)) / 1e6}
    figures |= {phase: statistics.mean(times[phase] for times in wall) for phase in PHASES}
    figures |= {f"{phase} CPU": statistics.mean(times[phase] for times in thread) for phase in ("decode", "save")}
    digest = await picture_digest(server, users[-1], graphs[-1])
    return figures | monitor.load(start, end), digest


async def run_side(name: str, server: Server, workloads: list[Workload], count: int) -> list[tuple[dict[str, float], str]]:
    results = []
    async with monitoring(server) as monitor:
        for workload in workloads:
            results.append(await measure(server, monitor, workload, count))
            figures = {key: round(value, 2) for key, value in results[-1][0].items()}
            print(f"{name}, {workload.template}, {workload.kind}: {figures}", file=sys.stderr, flush=True)
        if workloads[0].template != workloads[-1].template:
            again = await monitor.wait(await submit(server, USERS[0], workloads[0].take(count + 1)))
            results[0][0]["switch"] = again.ended - again.marks[0].at
    return results


def print_table(workloads: list[Workload], sides: dict[str, list[tuple[dict[str, float], str]]]) -> None:
    width = max(map(len, sides))
    columns = [*COLUMNS, "switch"]
    for index, workload in enumerate(workloads):
        print(f"\n{workload.template}, {workload.kind}\n{'':{width}}", *(f"{column:>7}" for column in columns), "pictures")
        plain_figures, plain_digest = sides["plain"][index]
        for name, results in sides.items():
            figures, digest = results[index]
            figures["ratio"] = figures["takes/h"] / plain_figures["takes/h"]
            cells = (f"{figures[column]:{max(7, len(column))}.2f}" if column in figures else f"{'-':>{max(7, len(column))}}" for column in columns)
            print(f"{name:{width}}", *cells, "identical" if digest == plain_digest else "DIFFERENT")


async def compare(setup: Setup, options: argparse.Namespace) -> None:
    kinds = {name: ["draft", "full"] if name.startswith("ltx") else ["still"] for name in options.only}
    workloads = [Workload(name, kind) for name in kinds for kind in kinds[name]]
    variants: dict[str, tuple[str, list[str]]] = {"workshop": ("", [])}
    variants |= {f"without {off}": (SPEED_PATCHES if off == "all" else off, []) for off in options.without}
    variants |= {f"with {flags}": ("", shlex.split(flags)) for flags in options.flags}
    sides = {}
    for number, (name, (off, flags)) in enumerate(variants.items()):
        async with workshop(setup, f"workshop{number}", off, flags) as server:
            sides[name] = await run_side(name, server, workloads, options.jobs)
    async with plain(setup) as server:
        sides = {"plain": await run_side("plain", server, workloads, options.jobs)} | sides
    print_table(workloads, sides)


def prepare_models(options: argparse.Namespace, scratch: Path, gpu: bool) -> Path:
    """Returns the real models' folder if it has them all, and otherwise a new one with random weights."""
    wanted = sorted(set(itertools.chain.from_iterable(TEMPLATES[name] for name in options.only)))
    real = (options.models or options.comfyui / "models").resolve()
    if gpu and all((real / f"{name}.safetensors").exists() for name in wanted):
        print(f"Using the models in {real}.")
        return real
    print(f"Using {'full-size' if gpu else 'tiny'} models with random weights.", flush=True)
    command: list[str | Path] = [sys.executable, FIXTURE / "write_models.py", options.comfyui, scratch / "models", *wanted, *(["--full-size"] if gpu else [])]
    subprocess.run(command, stdout=sys.stderr, check=True)
    return scratch / "models"


def copy_comfyui(source: Path, target: Path, gpu: bool) -> Path:
    """Copies ComfyUI without its data and node packs. The tiny models' text encoders need a pack of their own."""
    data = ["custom_nodes", "extra_model_paths.yaml", "input", "models", "output", "temp", "user", "venv", ".venv", ".git"]
    shutil.copytree(source, target, ignore=lambda folder, _: data if Path(folder) == source else [])
    (target / "custom_nodes").mkdir()
    if not gpu:
        shutil.copytree(FIXTURE / "tiny_text_encoders", target / "custom_nodes" / "tiny_text_encoders")
    return target


@contextlib.contextmanager
def leaving_free(gigabytes: float | None) -> Iterator[None]:
    """Holds the rest of the GPU's memory in another process."""
    if gigabytes is None:
        yield
        return
    with subprocess.Popen([sys.executable, "-c", HOLD_MEMORY, str(gigabytes)], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        if holder.stdout is None or not holder.stdout.readline():
            raise RuntimeError("could not reserve the GPU's memory")
        yield


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("agent", type=Path, help="the comfyume-agent program")
    parser.add_argument("comfyui", type=Path, help="the folder that holds ComfyUI's main.py")
    parser.add_argument("--templates", type=Path, help="the workshop's templates; by default, the official ones")
    parser.add_argument("--models", type=Path, help="the real models; by default, ComfyUI's own folder")
    parser.add_argument("--scratch", type=Path, default=Path("/var/tmp"), help="where to put random models, which need up to 121 GB")
    parser.add_argument("--only", nargs="+", choices=TEMPLATES, default=list(TEMPLATES), help="the templates to run")
    parser.add_argument("--jobs", type=int, default=4, help="the number of timed jobs of each kind")
    parser.add_argument("--without", action="append", default=[], choices=["all", *SPEED_PATCHES.split(",")], help="also run a workshop without this patch")
    parser.add_argument("--flags", action="append", default=[], help="also run a workshop whose ComfyUI has these arguments")
    parser.add_argument("--free-gb", type=float, help="leave only this much of the GPU's memory free")
    options = parser.parse_args()

    gpu = shutil.which("nvidia-smi") is not None
    if gpu and len(subprocess.check_output(["nvidia-smi", "--query-gpu=index", "--format=csv,noheader"]).split()) != 1:
        parser.error("this needs a machine with one GPU, because a workshop uses them all and a plain ComfyUI uses one")
    scratch = Path(tempfile.mkdtemp(prefix="comfyume-bench-", dir=options.scratch))
    scratch.chmod(0o755)  # A workshop's ComfyUI may run as another user.
    print(f"The scratch folder is {scratch}.", file=sys.stderr)
    try:
        models = prepare_models(options, scratch, gpu)
        source = [options.templates] if options.templates else []
        subprocess.run([sys.executable, FIXTURE / "write_templates.py", scratch / "templates", "http://127.0.0.1:9", *source, "--unchanged"], check=True)
        comfyui = copy_comfyui(options.comfyui, scratch / "ComfyUI", gpu)
        setup = Setup(options.agent.resolve(), comfyui, models, scratch / "templates", scratch, [] if gpu else ["--cpu"])
        with leaving_free(options.free_gb):
            asyncio.run(compare(setup, options))
    finally:
        shutil.rmtree(scratch / "models", ignore_errors=True)
    shutil.rmtree(scratch)


if __name__ == "__main__":
    main()
