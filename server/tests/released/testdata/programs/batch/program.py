"""Runs a batch as a user of release 0.7 does. The arguments are a broker's address, and optionally a batch's ID."""

import sys

import disqo

app = disqo.App(disqo.Client(sys.argv[1]))


@app.task(queue="images")
def resize() -> None:
    print("resize")


@app.task(queue="images")
def notify() -> None:
    counts = disqo.current_task().counts
    print("notify:", counts.done, "of", counts.total)
    worker.stop()


if len(sys.argv) > 2:
    batch = app.batch_handle(sys.argv[2])
else:
    batch = app.batch([resize.call(), resize.call()], then=notify.call())
worker = app.worker(handlers=1)
worker.run()
print("batch:", batch.result().done, "done")
