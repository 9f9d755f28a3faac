"""Tasks of django.tasks."""

import asyncio
import os
import threading

import disqo

from .framework import task

gate = threading.Event()
seen = []


class Refused(Exception):
    pass


@task
def echo(*args, **kwargs):
    seen.append(args)
    return args, kwargs


@task(queue_name="mail", priority=5)
async def double(number):
    await asyncio.sleep(0)
    return 2 / (1 / number)


@task(takes_context=True)
def fail(context, times, text="no"):
    seen.append((context.attempt, len(context.task_result.errors), disqo.current_task().is_last_try()))
    if context.attempt <= times:
        raise Refused(text)
    return context.task_result.id


@task
def wait():
    assert gate.wait(90)


@task
def give(kind):
    return {"set": {1}, "large": "x" * (1 << 20), "nan": float("nan")}[kind]


@task
def decide(verdict):
    seen.append(verdict)
    if len(seen) == 1:
        raise getattr(disqo, verdict)(0)


@task(takes_context=True)
def crash(context):
    if context.attempt == 1:
        os.kill(os.getpid(), 9)
    return context.attempt


@task(takes_context=True)
def durable(context, failures):
    running = disqo.current_task()
    running.step("first", lambda: seen.append("first"))
    running.sleep("nap", 0.1)
    cursor = running.cursor("runs", 0)
    cursor.set(cursor.value + 1)
    if cursor.value <= failures:
        raise Refused("no")
    return context.attempt


def helper():
    seen.append("helper")


renamed = task(helper)


def no_task():
    seen.append("no task")
