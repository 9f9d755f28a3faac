"""Uses the client package as a user of a release does. The argument is the address of a broker."""

import collections
import sys

import disqo

client = disqo.Client(sys.argv[1])
first = client.add("mail", "ok", unique="k", unique_for=60, priority=1, retry=60)
print("one job for a key:", str(first == client.add("mail", "again", unique="k")).lower())
client.add_many("mail", ["fails", "postponed", "buried", "last"], maxtries=3)
try:
    client.add("paused", "")
except disqo.QueuePaused:
    print("refused: paused")
client.execute("SCHEDULE", "yearly", "@yearly", "reports", "run", 0)

seen = collections.Counter()


def handle(job):
    body = job.body.decode()
    print(body, "after", job.tries, "failures")
    seen[body] += 1
    if body == "fails" and seen[body] == 1:
        raise RuntimeError("busy")
    if body == "postponed" and seen[body] == 1:
        raise disqo.Postpone(0)
    if body == "buried":
        raise disqo.Bury("broken")
    if body == "last":
        worker.stop()


worker = disqo.Worker(client, ["mail"], handle, handlers=1, held=True)
worker.run()
