"""Tests comfyume_tasks on an event loop that outlives its jobs, as ComfyUI's does."""

import asyncio
import contextlib
import threading
import unittest
from unittest import mock

from comfyume_tasks import JobTasks


@mock.patch("comfyume_tasks.REPEAT_SECONDS", 0.01)
class JobTasksTest(unittest.IsolatedAsyncioTestCase):
    def setUp(self):
        self.interrupt = mock.Mock()
        self.tasks = JobTasks(self.interrupt)

    async def start(self, coroutine):
        with self.tasks.track():
            task = asyncio.create_task(coroutine)
        await asyncio.sleep(0)
        return task

    async def test_only_the_jobs_tasks_and_their_children_are_cancelled(self):
        async def parent():
            return asyncio.create_task(asyncio.Event().wait())

        child = await (await self.start(parent()))
        other = asyncio.create_task(asyncio.Event().wait())
        self.assertTrue(await self.tasks.finish())
        self.assertEqual((child.cancelled(), other.done()), (True, False))
        self.interrupt.assert_called()

    async def test_a_job_without_tasks_interrupts_nothing(self):
        await (await self.start(asyncio.sleep(0)))
        self.assertTrue(await self.tasks.finish())
        await asyncio.sleep(0)
        self.interrupt.assert_not_called()

    async def test_a_task_that_is_ready_does_not_continue(self):
        async def buy():
            await asyncio.sleep(0)
            return "bought"

        task = await self.start(buy())
        self.tasks.cancel_now()
        await self.tasks.finish()
        self.assertTrue(task.cancelled())

    async def test_a_swallowed_cancellation_is_repeated(self):
        async def swallow():
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.Event().wait()
            await asyncio.Event().wait()

        await self.start(swallow())
        self.assertTrue(await self.tasks.finish())

    async def test_a_task_that_starts_after_the_job_never_runs(self):
        await self.tasks.finish()
        node = mock.AsyncMock()
        await self.start(node())
        node.assert_not_awaited()

    async def test_a_thread_is_awaited_after_its_task(self):
        started, release = threading.Event(), threading.Event()
        self.addCleanup(release.set)
        await self.start(asyncio.to_thread(lambda: started.set() or release.wait()))
        started.wait()
        with mock.patch("comfyume_tasks.WAIT_SECONDS", 0.05):
            self.assertFalse(await self.tasks.finish())
        release.set()
        self.assertTrue(await self.tasks.finish())


if __name__ == "__main__":
    unittest.main()
