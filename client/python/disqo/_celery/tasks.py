"""What the transport knows about the tasks of Celery: which one runs, and the group of each.

kombu can be used without Celery, so nothing here imports it.
"""

import sys
from typing import Any

from .._kombu.message import GROUP
from ..errors import InvalidType


def is_task(message: dict[str, Any]) -> bool:
    """Whether a message is a task in Celery's protocol 2."""
    headers = message.get("headers")
    return isinstance(headers, dict) and "task" in headers and "id" in headers


def running() -> Any:
    """Return the request of the task that a worker runs in this thread, or None."""
    state = sys.modules.get("celery._state")
    task = state.get_current_worker_task() if state else None
    return task.request if task and getattr(task.request, "properties", None) else None


def is_retry(message: dict[str, Any]) -> bool:
    """Whether a message is the retry of the running task. A replacement has the same id, but counts anew."""
    request = running() if is_task(message) else None
    if request is None or message["headers"]["id"] != request.id:
        return False
    return bool((message["headers"].get("retries") or 0) > request.retries)


def set_group(message: dict[str, Any]) -> None:
    """Complete the group of a task that is being published.

    Celery passes on no properties, so a retry or the next task of a chain would lose its group. The
    option of apply_async or of a route comes first, then the attribute of the task, then the group
    of the running task. A retry always keeps its group, although it is routed anew.
    """
    if not is_task(message):
        return
    properties, request = message["properties"], running()
    inherited = request.properties.get(GROUP) if request else None
    choices = [inherited if is_retry(message) else None, properties.get(GROUP),
               declared(message["headers"]["task"], GROUP), inherited]
    group = next((choice for choice in choices if choice is not None), None)
    if group is not None:
        properties[GROUP] = group.decode() if isinstance(group, bytes) else str(group)


def declared(name: str, attribute: str) -> Any:
    """Return an attribute of the task with this name, or None."""
    state = sys.modules.get("celery._state")
    for app in list(state._get_active_apps()) if state else []:
        value = getattr(app._tasks.get(name), attribute, None)  # app.tasks would finalize the application
        if callable(value):
            raise InvalidType(
                f"{attribute} of {name} must not be a function; a router in task_routes can compute one from arguments")
        if value is not None:
            return value
    return None
