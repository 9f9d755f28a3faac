"""Cancels the running task of a lost lease. This needs no import of Celery, because kombu can be used without it."""

from . import process


def cancel(tag: str) -> bool:
    """End the task of a lost lease if Celery is set to do so after a lost connection. Return whether it did."""
    consumer = process.consumer()
    if not consumer or not consumer.app.conf.worker_cancel_long_running_tasks_on_connection_loss:
        return False
    for request in tuple(consumer.controller.state.active_requests):
        if request.message.delivery_tag == tag:
            try:
                request.cancel(consumer.pool)
            except NotImplementedError:
                return False  # threads cannot be ended
            return True
    return False
