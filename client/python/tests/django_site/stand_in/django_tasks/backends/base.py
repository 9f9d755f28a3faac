"""What each backend inherits."""

from ..exceptions import InvalidTask


class BaseTaskBackend:
    def __init__(self, alias, params):
        self.alias = alias
        self.options = params.get("OPTIONS", {})
        self.queues = {*params.get("QUEUES", ["default"])}

    def validate_task(self, task):
        if task.queue_name not in (self.queues or [task.queue_name]):
            raise InvalidTask(f"QUEUES has no {task.queue_name}")
