"""A task for `taskiq worker with_taskiq:broker`. Run as a script, it is the producer."""

import asyncio
import os

from report import produce, say
from taskiq import TaskiqEvents
from taskiq_nats import PullBasedJetStreamBroker

broker = PullBasedJetStreamBroker(os.environ["NATS_URL"].split(","))
broker.add_event_handler(TaskiqEvents.WORKER_STARTUP, lambda state: say("ready"))


@broker.task("work")
async def work(job: str) -> None:
    say("done", job)


async def main():
    await broker.startup()
    await produce(work.kiq)


if __name__ == "__main__":
    asyncio.run(main())
