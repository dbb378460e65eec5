"""A durable subscriber of FastStream, or its producer. Argument: "worker" or "producer"."""

import asyncio
import os
import sys

from faststream import FastStream
from faststream.nats import JStream, NatsBroker
from report import produce, say

servers = os.environ["NATS_URL"].split(",")
broker = NatsBroker(servers)


async def worker():
    @broker.subscriber("jobs.new", stream=JStream("jobs", num_replicas=len(servers)), durable="worker")
    async def work(job: str):
        say("done", job)

    await FastStream(broker, after_startup=[lambda: say("ready")]).run()


async def producer():
    await broker.connect()
    await produce(lambda job: broker.publish(job, "jobs.new", stream="jobs"))


asyncio.run({"worker": worker, "producer": producer}[sys.argv[1]]())
