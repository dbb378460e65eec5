"""Reads a stream with nats.py and its default options. Arguments: the server's URL, the kind, the stream, the consumer."""

import asyncio
import sys

import nats

url, kind, stream, consumer = sys.argv[1:]


async def work(message):
    print(message.data.decode(), flush=True)
    await message.ack()


async def fetch(subscription):
    while True:
        try:
            for message in await subscription.fetch(100):
                await work(message)
        except (asyncio.TimeoutError, nats.errors.Error):
            await asyncio.sleep(0.02)


async def main():
    js = (await nats.connect(url.split(","))).jetstream()
    if kind == "push":
        await js.subscribe(f"{stream}.>", durable=consumer, cb=work, manual_ack=True)
    else:
        fetching = asyncio.create_task(fetch(await js.pull_subscribe_bind(consumer, stream)))  # noqa: F841
    print("ready", flush=True)
    # It ends with the test that has started it.
    await asyncio.to_thread(sys.stdin.read)


asyncio.run(main())
