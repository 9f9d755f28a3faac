"""Reports and logs how the runs of a worker's jobs end, except for the ACKJOB of a success."""

import math
import os
import time
import traceback
from collections.abc import Callable, Sequence
from contextlib import suppress

from .._steps.journal import Ending
from ..client import Client
from ..errors import DisqoError, UnreadableTask
from ..job import Job
from ..verdicts import Bury, Fail, Postpone, Retry
from .failures import Fate, await_deploy, bury, fail, give_back, postpone, put_off, retry, suspend
from .job_log import log, printable
from .leases import Leases, repeats
from .reasons import describe, shorten, trace_of, with_trace
from .roster import Entry

OUTCOMES = DONE, FAILED, POSTPONED, INTERRUPTED = "done", "failed", "postponed", "interrupted"

_PUT_OFF_MAX = 10  # seconds for which a job goes back while an earlier run of it goes on


def _place(error: BaseException) -> str:
    """Return where an error was raised."""
    frames = traceback.extract_tb(error.__traceback__)
    return f"{os.path.basename(frames[-1].filename)}:{frames[-1].lineno}" if frames else "?"


def _whole(seconds: float) -> int:
    return max(0, math.ceil(seconds))


class Endings:
    """The methods that report a job return whether it has failed for good. That is known only with finds_deaths."""

    def __init__(self, client: Client, leases: Leases, log_outcomes: bool) -> None:
        self.finds_deaths = False
        self.runs_tasks = False
        self.count: Callable[[Job, str, float], None] | None = None  # gets each run with its outcome and seconds
        self._client = client
        self._leases = leases
        self._log_outcomes = log_outcomes

    def note(self, job: Job, outcome: str, seconds: float) -> None:
        """Count a run, and log it if that is wanted."""
        if self.count:
            self.count(job, outcome, seconds)
        if self._log_outcomes:
            log.info("%s: try %d %s after %.3f s", job._subject, job.tries + 1, outcome, seconds)

    def refuse(self, job: Job, earlier: Entry | None) -> None:
        """Give back a job that has not started. earlier is a run of it that still occupies a handler."""
        if earlier is None:
            give_back(self._leases, job.delivery)
            return
        if not earlier.has_come_again:
            earlier.has_come_again = True
            log.warning("%s goes back to its queue until an earlier run of it in this worker has ended", job._subject)
        overdue = time.monotonic() - (earlier.cancellation.since or math.inf)
        put_off(self._leases, job.delivery, int(min(max(1, overdue), _PUT_OFF_MAX)))

    def interruption(self, job: Job, seconds: float) -> None:
        """Report a job whose handler has ended because it was cancelled."""
        self.note(job, INTERRUPTED, seconds)
        give_back(self._leases, job.delivery, job._body_for_nack())

    def suspension(self, job: Job, ending: Ending, seconds: float) -> DisqoError | None:
        """Report a task whose steps have ended the delivery. Return the error with which it must fail instead."""
        try:
            suspend(self._leases, job.delivery, ending.seconds, ending.yields, job._body_for_nack())
        except DisqoError as e:
            return e.with_traceback(None)
        self.note(job, INTERRUPTED if ending.is_interruption else POSTPONED, seconds)
        return None

    def abandon(self, jobs: Sequence[Job]) -> None:
        """Give back cancelled jobs whose handlers go on. Only those with steps need a command of their own."""
        journals = {job: job._journal for job in jobs if job._journal and job._journal.is_used}
        self._leases.give_back([job.delivery for job in jobs if job not in journals])
        for job, journal in journals.items():
            body = job._body_for_nack()
            if journal.ending is None:
                give_back(self._leases, job.delivery, body)
                continue
            with suppress(DisqoError):  # then its lease expires, which is a failed try too
                suspend(self._leases, job.delivery, journal.ending.seconds, journal.ending.yields, body)

    def overrun(self, job: Job, entry: Entry, was_cancelled: bool) -> bool:
        """Report a job whose handler has reached its time limit."""
        self.note(job, INTERRUPTED if was_cancelled else FAILED, time.monotonic() - entry.started)
        is_dead = self._fail(job, str(entry.overrun))
        if not was_cancelled:
            log.error("%s failed at try %d: %s", job._subject, job.tries + 1, entry.overrun, exc_info=entry.overrun)
        return is_dead

    def held_up(self, job: Job, entry: Entry) -> None:
        """Give back a job whose coroutine cannot run."""
        self.note(job, INTERRUPTED, time.monotonic() - entry.started)
        log.warning("%s goes back to its queue, because another job blocks the event loop", job._subject)
        has_steps = job._journal and job._journal.is_used
        give_back(self._leases, job.delivery, job._body_for_nack() if has_steps else None)

    def error(self, job: Job, error: BaseException, seconds: float) -> bool:
        """Report a job whose handler has raised an error."""
        if isinstance(error, Postpone):
            self.note(job, POSTPONED, seconds)
            return Fate.DEAD is postpone(self._client, self._leases, job.delivery, job.tries, _whole(error.seconds),
                                         error.group, job._body_for_nack(), error.yield_place, job._save_before_burial)
        if self.runs_tasks and isinstance(error, UnreadableTask):
            self.note(job, POSTPONED, seconds)
            await_deploy(self._client, self._leases, job.delivery, job.tries, str(error))
            log.warning("%s goes back to its queue: %s", job._subject, printable(error))
            return False
        self.note(job, FAILED, seconds)
        cause = (error.__cause__ or error.__context__ or error) if isinstance(error, Retry) else error
        is_dead = self._failure(job, error, with_trace(describe(cause), trace_of(error)))
        log.error("%s failed at try %d: %s (%s)", job._subject, job.tries + 1, printable(describe(cause)),
                  _place(cause), exc_info=error)
        return is_dead

    def _failure(self, job: Job, error: BaseException, reason: str) -> bool:
        if isinstance(error, Bury):
            return self._bury(job, reason)
        if isinstance(error, Fail):
            return self._leases.finish(job.delivery, "ACKJOB", "FAILED", shorten(reason))
        if not isinstance(error, Retry) or not repeats(job.id):
            return self._fail(job, reason)
        is_last = self._is_last(job)
        fate = retry(self._client, self._leases, job.delivery, job.tries, _whole(error.seconds), reason,
                     job._body_for_nack(), job._save_before_burial)
        return fate is Fate.DEAD or (fate is Fate.GIVEN_BACK and is_last)

    def _bury(self, job: Job, reason: str) -> bool:
        job._save_before_burial()
        return bury(self._leases, job.delivery, reason)

    def _fail(self, job: Job, reason: str) -> bool:
        is_last = self._is_last(job)
        is_counted = fail(self._client, self._leases, job.delivery, job.tries, reason, job._body_for_nack())
        return is_last and (is_counted or not repeats(job.id))  # NACK ignores a job with RETRY 0

    def _is_last(self, job: Job) -> bool:
        try:
            return self.finds_deaths and job.is_last_try()
        except DisqoError as e:
            log.warning("%s may be on its last try, but on_dead does not run: %s", job._subject, e)
            return False
