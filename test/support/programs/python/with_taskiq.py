"""A task for `taskiq worker with_taskiq:broker`. Run as a script, it is the producer."""

import asyncio
import os

from report import produce, say
from taskiq_nats import PullBasedJetStreamBroker


class Broker(PullBasedJetStreamBroker):
    async def startup(self):
        # taskiq's own event of the start comes before the broker has connected.
        await super().startup()
        say("ready")


broker = Broker(os.environ["NATS_URL"].split(","))


@broker.task("work")
async def work(job: str) -> None:
    say("done", job)


async def main():
    await broker.startup()
    await produce(work.kiq)


if __name__ == "__main__":
    asyncio.run(main())
