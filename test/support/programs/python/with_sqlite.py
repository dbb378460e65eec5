"""Writes a row for each job, or lists the rows. Arguments: "producer" or "rows", and the database."""

import asyncio
import sqlite3
import sys

from report import produce, say

role, path = sys.argv[1:]
database = sqlite3.connect(path, isolation_level=None)


async def insert(job):
    database.execute("INSERT INTO jobs VALUES (?)", (job,))


if role == "rows":
    for (name,) in database.execute("SELECT name FROM jobs"):
        say("done", name)
else:
    database.execute("PRAGMA journal_mode = WAL")
    database.execute("CREATE TABLE IF NOT EXISTS jobs (name TEXT)")
    asyncio.run(produce(insert))
