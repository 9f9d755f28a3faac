"""Uses jobs as a user of release 0.7 does. The argument is the address of a broker."""

import sys

import disqo

DELIVERIES = 11

client = disqo.Client(sys.argv[1], discover=False)
ok = client.add("mail", "ok", unique="k", unique_for=60, priority=1, retry=60)
print("one job for a key:", str(ok == client.add("mail", "again", unique="k")).lower())
ids = client.add_many("mail", ["fails", "postponed", "buried", "first"], maxtries=3)
try:
    client.add("paused", "")
except disqo.QueuePaused as error:
    print("refused:", "maybe" if isinstance(error, disqo.Unanswered) else "paused")
client.execute("SCHEDULE", "yearly", "@yearly", "reports", "run", 0)
client.add("accounts", "open", group="ann")

client.add("mail", "old", unique="page", replace=True, delay=600, max_delay=6000)
latest = client.add("mail", "new", unique="page", replace=True)
print("found the new job:", str(client.find("mail", "page") == latest).lower())
client.add("mail", "unwanted", unique="other")
print("cancelled by key:", str(client.cancel_key("mail", "other")).lower())

seen: list[str] = []


def handle(job: disqo.Job) -> None:
    body = job.body.decode()
    print(body, "after", job.tries, "failures")
    seen.append(body)
    if len(seen) == DELIVERIES:
        worker.stop()
    match body, seen.count(body):
        case "ok", 1:
            job.progress("42%")
            job.set_result("12 pages")
            client.add("next", "second", followup=True)
        case "fails", 1:
            raise RuntimeError("busy")
        case "postponed", 1:
            raise disqo.Postpone(0)
        case "buried", 1:
            raise disqo.Bury("broken")
        case "first", 1:
            job.set_body("changed")
            raise disqo.Postpone(1, yield_place=True)
        case "changed", 1:
            raise disqo.Fail("no such user")
        case "open", 1:
            raise disqo.Postpone(1, group=True)


worker = disqo.Worker(client, ["mail", "accounts"], handle, handlers=1, held=True, time_limit=60)
worker.run()

outcome = client.wait(ok, timeout=60)
print(f"{outcome.status}: {outcome.result.decode()}")
print("buried:", client.wait(ids[2], timeout=60).status)
print("failed:", client.wait(ids[3], timeout=60).status)
print("cancelled when done:", str(client.cancel(latest)).lower())
