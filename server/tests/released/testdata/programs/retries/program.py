"""Repeats and fails a job as a user of release 0.4 does. The argument is the address of a broker."""

import sys

import disqo

client = disqo.Client(sys.argv[1])
first = client.add("steps", "first", keep=3600)
client.add("steps", "follow-up", followup=True)


def handle(job: disqo.Job) -> None:
    print(job.body.decode(), "after", job.kicks, "kicks")
    if job.body == b"first":
        job.set_body("changed")
        raise disqo.Postpone(1, yield_place=True)
    if job.body == b"changed":
        worker.stop()
        raise disqo.Fail("no such user")


worker = disqo.Worker(client, ["steps"], handle)
worker.run()
print(client.wait(first, timeout=60).status)
