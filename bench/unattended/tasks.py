"""The app of run.py: healthy tasks, and tasks that hang, leak or crash."""

import asyncio
import ctypes
import os
import threading
from typing import List

import disqo

app = disqo.App(disqo.Client(os.environ["DISQO_ADDRESS"]))
leaked: List[bytes] = []


@app.task(keep=3600)
def compute(rounds: int) -> None:
    sum(i * i for i in range(rounds))


@app.task(keep=3600, timeout=30)
async def fetch() -> None:
    await asyncio.sleep(0.2)


@app.task(maxtries=3, timeout=2)
def hang() -> None:
    threading.Event().wait()


@app.task(maxtries=3)
def leak() -> None:
    leaked.append(os.urandom(20 << 20))


@app.task(maxtries=3)
def fail() -> None:
    image = os.urandom(20 << 20)
    raise OSError(f"cannot upload {len(image)} bytes")


@app.task(maxtries=3)
def crash() -> None:
    ctypes.string_at(0)
