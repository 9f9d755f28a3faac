"""Replaces, finds and cancels jobs as a user of release 0.6 does. The argument is the address of a broker."""

import sys

import disqo

client = disqo.Client(sys.argv[1])
client.add("index", "old", unique="page", replace=True, delay=600, max_delay=6000)
latest = client.add("index", "new", unique="page", replace=True)
print("found the new job:", str(client.find("index", "page") == latest).lower())
client.add("index", "unwanted", unique="other")
print("cancelled by key:", str(client.cancel_key("index", "other")).lower())


def handle(job: disqo.Job) -> None:
    job.progress("42%")
    print(job.body.decode())
    worker.stop()


worker = disqo.Worker(client, ["index"], handle, time_limit=60)
worker.run()
print("cancelled when done:", str(client.cancel(latest)).lower())
