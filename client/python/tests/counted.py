"""An application of Celery whose tasks note what their worker has sent. It needs the solo pool."""

import json
import os
from typing import Any

import pytest
from broker import until
from celery import Celery
from tasks import note
from wire import Wire

from disqo import celery_process

app = Celery("counted")
app.conf.update(broker_url=os.environ["BROKER"], broker_transport_options={"held": "HELD" in os.environ})

wire = Wire(pytest.MonkeyPatch())


@app.task(name="count", acks_late=True)
def count() -> None:
    """Note the length of the queue, and the writes for jobs since the last task."""
    channel: Any = celery_process.consumer().task_consumer.channel
    fetcher = channel._fetcher
    until(lambda: fetcher._is_waiting and not fetcher.has_errand, "the last fetch is over")
    writes = [[name for name in write if name in ("ACKJOB", "GETJOB", "NACK")] for write in wire.take()]
    note(json.dumps([channel._client.execute("QLEN", "celery"), [write for write in writes if write]]))
