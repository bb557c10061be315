"""Uses the libraries that keep caches, sockets or child processes between one job and the next."""
import multiprocessing
import os
import sysconfig

import torch

HUB = "http://hub.invalid"  # The test replaces this with its mock.
TRAINED = os.path.join(os.path.dirname(__file__), "trained.pt")


def torch_compile(size):
    from torch._inductor import config

    config.cpp.vec_isa_ok = False  # Probing the processor would compile several more programs.
    result = torch.compile(lambda x: x * 2 + 1, dynamic=False)(torch.ones(size))
    return int(result.sum())


def compile_workers(size):
    """GPU kernels are compiled in this pool."""
    from torch._inductor import config
    from torch._inductor.async_compile import AsyncCompile

    config.compile_threads = 2
    # The workers would inherit ComfyUI's search path, on which comfy/logging.py hides Python's own module.
    os.environ["TORCH_CUSTOM_PYTHONPATH"] = ""
    return AsyncCompile.process_pool().submit(abs, -size).result(500)


def triton_launcher(size):
    from triton.runtime.build import compile_module_from_src
    from triton.runtime.cache import get_cache_manager

    cache = get_cache_manager("ab" * 32)
    cache.put_group("kernel.json", {"kernel": cache.put(str(size), "kernel", binary=False)})
    with open(cache.get_group("kernel.json")["kernel"]) as file:
        name = "launcher" + file.read()
    assert os.path.exists(os.path.join(sysconfig.get_paths()["include"], "Python.h")), "Triton needs Python's headers"
    source = """#include <Python.h>
        static struct PyModuleDef def = {PyModuleDef_HEAD_INIT, "%s", "%d", -1};
        PyMODINIT_FUNC PyInit_%s(void) { return PyModule_Create(&def); }"""
    return compile_module_from_src(source % (name, size, name), name).__doc__


def data_loader(size):
    loader = torch.utils.data.DataLoader(torch.ones(size), num_workers=2, multiprocessing_context="fork", timeout=300)
    return int(sum(loader))


def pool(size):
    """A tensor reaches a worker through a socket that ComfyUI's process keeps open."""
    with multiprocessing.get_context("fork").Pool(1) as workers:
        result = workers.apply_async(len, (torch.ones(size),))
        return result.get(120)


def manager(size):
    with multiprocessing.get_context("fork").Manager() as server:
        return len(server.list(range(size)))


def thread_name(size):
    """CUDA fails to start if it cannot open its devices for writing or name its threads."""
    os.close(os.open("/dev/zero", os.O_RDWR))
    with open("/proc/thread-self/comm", "r+") as file:
        file.write(str(size))
    with open("/proc/thread-self/comm") as file:
        return file.read().strip()


def hub_download(_):
    import huggingface_hub.constants

    huggingface_hub.constants.HF_HUB_OFFLINE = False
    path = huggingface_hub.hf_hub_download("test/model", "model.safetensors", endpoint=HUB)
    return f"{os.path.getsize(path)} bytes, link: {os.path.islink(path)}"


def train(size):
    """Saves weights after using a local socket, which must not make them look like a download."""
    found = os.path.exists(TRAINED)
    torch.save(data_loader(size), TRAINED)
    return f"found weights: {found}"


USES = {use.__name__: use for use in (torch_compile, compile_workers, triton_launcher, data_loader, pool, manager, thread_name, hub_download, train)}


class UseRuntime:
    RETURN_TYPES = ()
    FUNCTION = "run"
    OUTPUT_NODE = True

    @classmethod
    def INPUT_TYPES(cls):
        return {"required": {"use": (list(USES),), "size": ("INT",)}}

    def run(self, use, size):
        return {"ui": {"text": [str(USES[use](size))]}}


NODE_CLASS_MAPPINGS = {"UseRuntime": UseRuntime}
