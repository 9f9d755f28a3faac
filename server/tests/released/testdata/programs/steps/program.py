"""Continues two tasks with steps, as a user of release 0.7 does. The argument is the address of a broker."""

import sys

import disqo

app = disqo.App(disqo.Client(sys.argv[1]))
ended: list[int] = []


@app.task(queue="orders")
def fulfil(order: int) -> None:
    task = disqo.current_task()
    try:
        print("order", order, "has", task.step("charge", lambda: "a second charge"))
        if order == 1:
            task.sleep("cool-off", 1)
        task.step("ship", lambda: print("order", order, "is shipped"))
    finally:
        ended.append(order)
        if len(ended) == 2:
            worker.stop()


worker = app.worker(handlers=1)
worker.run()
