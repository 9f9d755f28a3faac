"""Uses groups and results as a user of release 0.3 does. The argument is the address of a broker."""

import sys

import disqo

client = disqo.Client(sys.argv[1])
ids = client.add_many("accounts", ["open", "charge"], group="ann", keep=3600)
seen = []


def handle(job):
    seen.append(job.body.decode())
    print(seen[-1], "for", job.group())
    if len(seen) == 1:
        raise disqo.Postpone(1, group=True)
    if seen[-1] == "open":
        job.set_result("account 7")
        return
    worker.stop()
    raise disqo.Bury("no money")


worker = disqo.Worker(client, ["accounts"], handle)
worker.run()
opened, charged = (client.wait(id, timeout=60) for id in ids)
print(f"{opened.status}: {opened.result.decode()}")
print(f"{charged.status}: {charged.reason.removeprefix('Bury: ')}")
