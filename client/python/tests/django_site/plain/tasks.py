"""Tasks of @app.task."""

import os

from django.contrib.contenttypes.models import ContentType

from disqo.django import app


@app.task(queue="plain")
def identify() -> list:
    return [os.getpid(), ContentType.__name__]


if "WITHOUT_SCHEDULE" not in os.environ:
    identify.periodic("hourly", "@every 1h")
app.queue("plain", rate=(500, 1))
