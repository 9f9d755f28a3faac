"""The driver for the tasks of the Python package."""

import json
import os
import sys
import time
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "python"))

import disqo  # noqa: E402

ADDRESSES, QUEUE, MODE = sys.argv[1:4]
ARGUMENT = sys.argv[-1]

app = disqo.App(disqo.Client(*ADDRESSES.split(",")), name=QUEUE)


def say(*words):
    os.write(1, (" ".join(map(str, words)) + "\n").encode())  # in one piece, whatever other threads print


@app.on_enqueue
def sign(message):
    message.headers["from"] = "python"
    yield


@app.task(queue=QUEUE, retry=3)
def echo(text: str, number: int) -> dict:
    return {"text": text, "number": number, "from": disqo.current_task().headers.get("from", ""), "by": "python"}


@app.task(queue=QUEUE, retry=3)
def child(n: int) -> None:
    if n % 100 == 0:
        raise disqo.Bury("corrupt")
    if n % 100 == 1 and disqo.current_task().job.tries == 0:
        raise OSError("busy")
    say("child", n)


@app.task(queue=QUEUE, retry=3)
def report() -> None:
    counts = disqo.current_task().counts
    say("report", counts.total, counts.done, counts.dead, counts.unknown)


@app.task(queue=QUEUE)
def order() -> None:
    task = disqo.current_task()

    def step(name):
        def run():
            say("step", task.job.id, task.job.token, os.getpid(), time.time_ns() // 10**6, name,
                task.idempotency_key(name))
            time.sleep(0.02)
            return task.job.token
        return task.step(name, run)

    charge = step("charge")
    step("ship")
    task.sleep("cool-off", 2)
    step("review")
    step("archive")
    say("ordered", task.job.id, charge)


@app.task(queue=QUEUE)
def album() -> int:
    task = disqo.current_task()
    cursor = task.cursor("pages", 0)
    for page in range(cursor.value, 3):
        say("page", task.job.id, page)
        cursor.set(page + 1)
        task.sleep(f"rest {page}", 0.1)
    return task.batch("children", lambda: [child.call(n) for n in range(5)]).done


if MODE == "work":
    app.worker(handlers=10).run()
elif MODE == "echo":
    say(json.dumps(echo.enqueue(ARGUMENT, number=2**53 - 1).result()))
elif MODE == "batch":
    say(app.batch([child.call(n) for n in range(int(ARGUMENT))], then=report.call()).id)
elif MODE == "wait":
    ended = app.batch_handle(ARGUMENT).result()
    say(json.dumps({name: getattr(ended, name) for name in ("total", "done", "dead", "unknown")}))
elif MODE == "apply":
    child.periodic(ARGUMENT, "0 5 * * * Europe/Amsterdam", n=2)
    say(*app.apply())
