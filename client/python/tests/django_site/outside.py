"""A task that is in no installed app."""

from shop.framework import task


@task
def stray():
    pass
