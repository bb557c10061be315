"""Tracks the asynchronous work that a job's nodes start, so that none of it outlives the job.

Before 0.48, ComfyUI ran each prompt on its own event loop, and closing that loop cancelled the
prompt's tasks. Later versions keep one loop and cancel nothing, so a paid node would still buy its
result, and write it into the next job's folder.

This module imports nothing from ComfyUI.
"""

import asyncio
import concurrent.futures
import contextlib
import contextvars
import time
from collections.abc import Callable, Iterator
from typing import Any

# A task can swallow a cancellation, so it is repeated. A paid node uses the pause to cancel its order.
REPEAT_SECONDS = 2.0
# How long cancelled work may take to end. The agent waits 30 seconds for the end of a job.
WAIT_SECONDS = 15.0

Work = asyncio.Future[Any] | concurrent.futures.Future[Any]

# Tasks inherit this from the node that creates them. ComfyUI's own tasks have None.
owner: contextvars.ContextVar["JobTasks | None"] = contextvars.ContextVar("comfyume_job", default=None)


def create_task(loop: asyncio.AbstractEventLoop, coroutine: Any, **options: Any) -> asyncio.Task[Any]:
    task = asyncio.Task(coroutine, loop=loop, **options)
    if (tasks := owner.get()) is not None:
        tasks.add(task)
    return task


class TrackedThreads(concurrent.futures.ThreadPoolExecutor):
    """Runs the calls of asyncio.to_thread, which continue when their task is cancelled."""

    def submit(self, *args: Any, **kwargs: Any) -> concurrent.futures.Future[Any]:
        call = super().submit(*args, **kwargs)
        if (tasks := owner.get()) is not None:
            tasks.add(call)
        return call


class JobTasks:
    """The unfinished tasks and threads of one job."""

    def __init__(self, interrupt: Callable[[], None]) -> None:
        self.interrupt = interrupt  # sets the flag that nodes check before each request
        self.loop: asyncio.AbstractEventLoop | None = None  # that runs the job's nodes
        self.pending: set[Work] = set()
        self.cancelled = False
        self.repeating = False

    @contextlib.contextmanager
    def track(self) -> Iterator[None]:
        """Adds the work that is started within the block, and whatever that work starts."""
        self.loop = asyncio.get_running_loop()
        if self.loop.get_task_factory() is not create_task:
            self.loop.set_task_factory(create_task)
            self.loop.set_default_executor(TrackedThreads(thread_name_prefix="asyncio"))
        token = owner.set(self)
        try:
            yield
        finally:
            owner.reset(token)

    def add(self, work: Work) -> None:
        if self.cancelled and not self.pending:  # A timer started it, so it isn't another task's clean-up.
            work.cancel()
        self.pending.add(work)
        work.add_done_callback(self.pending.discard)

    def cancel(self) -> None:
        """Cancels the work from any thread, as soon as the job's loop is free."""
        self.cancelled = True
        if self.loop is not None:
            with contextlib.suppress(RuntimeError):  # A loop that was closed has cancelled its tasks.
                self.loop.call_soon_threadsafe(self.cancel_now)

    def cancel_now(self) -> None:
        """Cancels the work from the job's loop, before any of it can continue."""
        self.cancelled = True
        if not self.repeating:
            self.cancel_repeatedly()

    def cancel_repeatedly(self) -> None:
        unfinished = self.unfinished()
        self.repeating = bool(unfinished)
        if unfinished:
            self.interrupt()
            for work in unfinished:
                work.cancel()
            asyncio.get_running_loop().call_later(REPEAT_SECONDS, self.cancel_repeatedly)

    def unfinished(self) -> list[Work]:
        return [work for work in self.pending.copy() if not work.done()]

    async def finish(self) -> bool:
        """Cancels the work from any loop, and reports whether all of it ended in time."""
        self.cancel()
        deadline = time.monotonic() + WAIT_SECONDS
        while self.unfinished():
            if time.monotonic() > deadline:
                return False
            await asyncio.sleep(0.01)
        return True
