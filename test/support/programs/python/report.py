"""How the programs tell the soak what they do: a line for each fact, on stdout."""

import asyncio
import itertools
import os
import time

# Each producer sends 20 jobs a second.
PAUSE = 0.05


def say(*words):
    # One write, because the processes of a worker share their stdout.
    os.write(1, (" ".join(map(str, words)) + "\n").encode())


def now():
    return int(time.time() * 1000)


def new_jobs():
    """Names that differ from those of an earlier start."""
    start = os.getpid()
    return (f"{start}-{number}" for number in itertools.count(1))


async def produce(send):
    """Sends jobs for ever. One that fails is not sent again, and nobody expects it to be done."""
    say("ready")
    for job in new_jobs():
        sent = now()
        try:
            await send(job)
            say("accepted", job, sent)
        except Exception as error:
            say("refused", job, type(error).__name__)
        await asyncio.sleep(PAUSE)
