"""The driver for the tasks of the Python package."""

import json
import os
import sys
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
