"""Stays at one address and checks a refusal, as a user of release 0.5 does. The argument is that address."""

import sys

import disqo

client = disqo.Client(sys.argv[1], discover=False)
try:
    client.add("paused", "refused")
except Exception as error:
    print("may have been added:", str(isinstance(error, disqo.Unanswered)).lower())
client.add("steps", "first")


async def handle(job: disqo.Job) -> None:
    print(job.body.decode())
    client.add("next", "second", followup=True)
    worker.stop()


worker = disqo.Worker(client, ["steps"], handle)
worker.run()
