<?php

declare(strict_types=1);

namespace Disqo;

use Closure;
use InvalidArgumentException;
use Psr\Log\LoggerInterface;
use Throwable;
use WeakReference;

/**
 * Gets jobs and calls a function for each, one at a time. Run more processes to do more at once.
 *
 * A job is done when the function returns. If it throws, the job comes again, later each time, until its MAXTRIES are
 * used up: see Failure. If it throws Bury, the job is dead at once.
 */
final class Worker
{
    /** The longest wait of a GETJOB in seconds, and so of a worker that stops. */
    private const FETCH_TIME = 2.0;

    /** A fetched job may wait for the hook `done` if its last call has taken at most so many seconds. */
    private const QUICK_HOOK = 0.001;

    /** The priority of a job if the producer gives none. */
    private const USUAL_PRIORITY = 1024;

    /** The longest time limit that an alarm takes on every system, in seconds. */
    private const LONGEST_LIMIT = 100_000_000;

    private readonly Consumer $consumer;
    private readonly Log $log;
    private readonly Closure $waits;
    private Stop $stop;
    private bool $handling = false;
    private bool $hookIsQuick = false;

    /** The job of the running handler, or the fetched one that waits for the running hook. */
    private ?Job $job = null;

    /** When the running handler or hook started, in seconds of Clock; INF if none runs. */
    private float $startedAt = INF;

    /** The name of the signal that began the stop. */
    private ?string $signal = null;

    /** The process in which logExit() is registered. */
    private int $owner = 0;

    /** Whether a job with RETRY 0 has come. Such a job would be lost if the hook ended the process before its start. */
    private bool $sawRetryZero = false;

    /** The time limit in whole seconds, or 0, and when the running handler reaches it, in seconds of Clock. */
    private readonly int $timeLimit;
    private float $limitAt = INF;

    /** What was thrown in the running handler, which may have caught it. */
    private ?Stopped $stopped = null;

    /**
     * @param list<string> $queues in order of preference: a backlog in the first one holds up the others
     * @param Closure(Job): void $handle
     * @param int $stopTime how many seconds a running job may take after SIGTERM or SIGINT
     * @param ?LoggerInterface $log gets a line for each failure; null: PHP's error log
     * @param ?Closure(Job, float, ?Throwable): void $done is called after each job with its seconds, for figures
     * @param bool $held whether a job returns to its queue as soon as this process is gone, without using up a try. It
     *     also returns if its connection breaks: then it is lost, and another worker may have it
     * @param bool $roundRobin whether the queues take turns instead
     * @param mixed $unused must stay null. Without it, PHP would take a positional ackOnReturn for the time limit
     * @param int|float|null $timeLimit seconds, rounded up, after which a job fails and Stopped is thrown in its
     *     handler; null or 0: no limit
     */
    public function __construct(
        private readonly Client $client,
        private array $queues,
        private readonly Closure $handle,
        private readonly int $stopTime = 30,
        ?LoggerInterface $log = null,
        private readonly ?Closure $done = null,
        bool $held = false,
        private readonly bool $roundRobin = false,
        mixed $unused = null,
        int|float|null $timeLimit = null,
    ) {
        if ($unused !== null) {
            throw new InvalidArgumentException(
                'disqo: a worker has no option ackOnReturn: remove the ninth argument, and give timeLimit by name',
            );
        }
        $timeLimit ??= 0;
        if (!($timeLimit >= 0 && $timeLimit <= self::LONGEST_LIMIT)) {
            throw new InvalidArgumentException('disqo: timeLimit must be from 0 to ' . self::LONGEST_LIMIT . ' s');
        }
        $this->timeLimit = (int) ceil($timeLimit);
        if ($queues === [] || array_filter($queues, fn (mixed $q): bool => !is_string($q) || $q === '') !== []) {
            throw new InvalidArgumentException('disqo: a worker needs the names of its queues, for example [\'mail\']');
        }
        $this->queues = array_values(array_unique($queues));
        $this->log = new Log($log);
        $worker = WeakReference::create($this); // a cycle would keep the process that renews leases alive
        $this->stop = new Stop($stopTime);
        $this->waits = static fn (): bool => Clock::now() < $worker->get()->stop->cancelAt;
        $this->consumer = new Consumer($client, $this->log, $held, $this->waits, $stopTime);
    }

    /**
     * Gets and does jobs until SIGTERM or SIGINT comes. It throws Refused only if the worker cannot work at all, for
     * example because of a wrong password.
     *
     * PHP cannot leave a handler that ignores Stopped. So 5 seconds after the stop time, its job goes back and the
     * process ends.
     */
    public function run(): void
    {
        $this->stop = new Stop($this->stopTime);
        $this->signal = null;
        $this->registerLogExit();
        $wasAsync = pcntl_async_signals(true);
        $before = $this->listen();
        try {
            $this->work();
            $this->consumer->flush($this->stop->cancelAt, $this->waits);
            if ($this->signal !== null) {
                $this->log->info("the worker has stopped after $this->signal", []);
            }
        } finally {
            pcntl_alarm(0);
            $this->consumer->close();
            array_map('pcntl_signal', array_keys($before), $before);
            pcntl_async_signals($wasAsync);
        }
    }

    /** Takes no new jobs. Inside a handler, it has the effect of SIGTERM. */
    public function stop(): void
    {
        if ($this->stop->hasBegun()) {
            return;
        }
        $this->stop->begin();
        $this->consumer->tellStop(false);
        $this->setAlarm();
        if ($this->handling && !$this->isStuck()) {
            $this->log->warning($this->stop->notice(), $this->job->context());
        }
    }

    /** @return array<int, int|callable> the handlers of signals that were set before */
    private function listen(): array
    {
        return [
            SIGTERM => Fork::handleSignal(SIGTERM, fn () => $this->onSignal(SIGTERM, 'SIGTERM')),
            SIGINT => Fork::handleSignal(SIGINT, fn () => $this->onSignal(SIGINT, 'SIGINT')),
            SIGALRM => Fork::handleSignal(SIGALRM, $this->onAlarm(...)),
        ];
    }

    private function onSignal(int $signal, string $name): void
    {
        if (!$this->stop->hasBegun()) {
            $this->signal = $name;
            $this->stop();
            $this->exitIfOver();
        } elseif ($this->stop->isHurriedBy($signal)) {
            $this->stop->hurry();
            $this->consumer->tellStop(true);
            $this->stopped === null ? $this->onAlarm() : $this->setAlarm();
        }
    }

    private function onAlarm(): void
    {
        $this->exitIfOver();
        $this->setAlarm();
        if ($this->handling) {
            $why = $this->isOverdue() ? Failure::overdue($this->timeLimit) : 'the worker stops';
            throw $this->stopped = new Stopped($why);
        }
    }

    /** The time limit and the deadlines of a stop share the only alarm of the process, which is set to the next one. */
    private function setAlarm(): void
    {
        $now = Clock::now();
        $ahead = array_filter([$this->limitAt, $this->stop->cancelAt], fn (float $at): bool => $at > $now);
        $next = min([$this->endAt(), ...$ahead]);
        pcntl_alarm($next === INF ? 0 : (int) max(1, min(ceil($next - $now), self::LONGEST_LIMIT)));
    }

    /** Returns when the stop gives up on the running handler or hook, in seconds of Clock. */
    private function endAt(): float
    {
        return $this->startedAt === INF ? INF : $this->stop->endOf($this->startedAt, $this->limitAt);
    }

    /** Ends the process if a handler or hook outlasts the stop. If this process is blocked, the Watch does that. */
    private function exitIfOver(): void
    {
        if (Clock::now() < $this->endAt()) {
            return;
        }
        $message = 'the worker stops, but its handler or hook has not ended, so the process exits';
        $this->log->error($message, $this->job?->context() ?? []);
        $this->leave();
        $this->consumer->abandon();
        exit(0);
    }

    /** Notes that a handler or hook starts. */
    private function enter(?Job $job): void
    {
        $this->job = $job;
        $this->startedAt = Clock::now();
        if ($this->stop->hasBegun()) {
            $this->setAlarm();
        }
    }

    private function leave(): void
    {
        $this->handling = false;
        $this->startedAt = INF;
        $this->job = null;
    }

    private function registerLogExit(): void
    {
        if ($this->owner !== getmypid()) {
            $this->owner = getmypid();
            $worker = WeakReference::create($this);
            register_shutdown_function(static fn () => $worker->get()?->logExit());
        }
    }

    /** Says why the process ends, if a handler or hook has called exit or caused a fatal error. */
    private function logExit(): void
    {
        if ($this->startedAt === INF || $this->owner !== getmypid()) {
            return;
        }
        $last = error_get_last();
        $isFatal = (($last['type'] ?? 0) & (E_ERROR | E_CORE_ERROR | E_COMPILE_ERROR | E_USER_ERROR)) !== 0;
        $context = ['error' => $isFatal ? $last['message'] : 'it has called exit'] + ($this->job?->context() ?? []);
        $this->leave();
        $this->log->error('a handler or hook ends the process', $context);
    }

    /** Sets the time limit of the running handler; 0 ends it. */
    private function limit(int $seconds): void
    {
        if ($this->timeLimit > 0) {
            $this->limitAt = $seconds > 0 ? Clock::now() + $seconds : INF;
            $this->setAlarm();
            $this->consumer->limit($seconds);
        }
    }

    private function isOverdue(): bool
    {
        return Clock::now() >= $this->limitAt;
    }

    private function isStuck(): bool
    {
        return Clock::now() >= $this->limitAt + Stop::STUCK_AFTER;
    }

    private function work(): void
    {
        $pause = Backoff::FIRST_PAUSE;
        while (!$this->stop->hasBegun()) {
            try {
                $job = $this->consumer->next($this->queues, self::FETCH_TIME);
                $pause = Backoff::FIRST_PAUSE;
            } catch (Unanswered | Unreachable) { // the client has logged it
                Clock::sleep($pause);
                $pause = Consumer::longer($pause);
                continue;
            }
            while ($job !== null) {
                $this->rotate($job->queue);
                $job = $this->do($job);
            }
        }
    }

    /** Begins the next turn after the queue that gave a job, so that empty queues do not skew the turns. */
    private function rotate(string $served): void
    {
        if ($this->roundRobin) {
            $next = (int) array_search($served, $this->queues, true) + 1;
            $this->queues = [...array_slice($this->queues, $next), ...array_slice($this->queues, 0, $next)];
        }
    }

    /** Runs a job and reports it. Returns the next job if the report has fetched one. */
    private function do(Job $job): ?Job
    {
        if ($this->stop->hasBegun() && Job::comesAgain($job->id)) { // with RETRY 0 it cannot go back, so it runs
            $this->consumer->finish($job, 'NACK', 'FREE');
            return null;
        }
        $this->sawRetryZero = $this->sawRetryZero || !Job::comesAgain($job->id);
        $start = Clock::now();
        $this->limit($this->timeLimit);
        $error = $this->call($job);
        $took = Clock::now() - $start;
        $isOverdue = $this->isOverdue();
        if ($this->isStuck()) {
            $this->log->warning('the stuck handler has ended after all', $job->context());
        }
        $this->limit(0);
        $next = null;
        if ($error !== null) {
            $error = $isOverdue ? $this->overdue() : $error;
            $this->reportError($job, $error, $isOverdue);
        } elseif (!$isOverdue && $this->mayFetchWithReport()) {
            $next = $this->consumer->completeAndTake($job, $this->queues);
        } else {
            $this->consumer->complete($job);
        }
        $this->stopped = null; // its trace refers to the job
        if ($this->done !== null) {
            $this->callHook(fn () => ($this->done)($job, $took, $error), $next);
        }
        return $next;
    }

    /** A job that comes with the reply to an acknowledgement starts only after the hook. */
    private function mayFetchWithReport(): bool
    {
        $mayWaitForHook = $this->hookIsQuick && !$this->sawRetryZero;
        return !$this->stop->hasBegun() && ($this->done === null || $mayWaitForHook);
    }

    /** If the hook throws, run() ends with that error. Before that, the worker stops and gives $next back. */
    private function callHook(Closure $hook, ?Job $next): void
    {
        $start = Clock::now();
        try {
            $this->enter($next);
            $this->consumer->beforeStart($hook);
            $this->leave();
        } catch (Throwable $e) {
            $this->leave();
            if ($next !== null) {
                $this->stop();
                $this->do($next);
            }
            throw $e;
        }
        $this->hookIsQuick = Clock::now() - $start <= self::QUICK_HOOK;
    }

    private function reportError(Job $job, Throwable $error, bool $isOverdue): void
    {
        match (true) {
            $this->consumer->isGone($job) => $this->consumer->finish($job, 'NACK', 'FREE'),
            $isOverdue => $this->fail($job, $error),
            $error instanceof Postpone => $this->postpone($job, $error->seconds, $error->group),
            $error instanceof Retry => $this->retry($job, $error),
            $error instanceof Stopped, $job->sawLoss() => $this->consumer->finish($job, 'NACK', 'FREE'),
            default => $this->fail($job, $error),
        };
    }

    private function call(Job $job): ?Throwable
    {
        try {
            $this->stopped = null;
            $this->enter($job);
            try {
                $this->handling = true;
                Failure::unlessFinished(Fork::confine(fn () => ($this->handle)($job)));
            } finally {
                $this->handling = false; // or the alarm could throw in the catch below
            }
            return $job->sawLoss() ? new Stopped('the lease was lost') : $this->stopped;
        } catch (Throwable $e) {
            $chosen = $e instanceof Retry || $e instanceof Postpone; // it may save the progress of a stopped handler
            return $chosen ? $e : $this->stopped ?? $e;
        } finally {
            $this->leave();
        }
    }

    /** Returns the failure of a handler that took too long: if the alarm has reached it, with a trace of where. */
    private function overdue(): Stopped
    {
        $reason = Failure::overdue($this->timeLimit);
        return $this->stopped?->getMessage() === $reason ? $this->stopped : new Stopped($reason);
    }

    /**
     * A job that would expire meanwhile gets a new TTL, unless its TTL is a deadline. With $group, the whole group
     * waits. If the broker cannot extend the TTL, a new job replaces this one, and its group does not wait.
     */
    private function postpone(Job $job, int $seconds, bool $group): void
    {
        $seconds = max($group ? 1 : 0, min($seconds, Client::LONGEST_TTL - Client::USUAL_TTL));
        $shown = $seconds === 0 ? null : $this->client->showCopy($job->id);
        $expires = $shown !== null && $shown['ttl'] <= $seconds + $shown['retry'];
        $hasDeadline = hexdec(substr($job->id, -4)) * 60 < Client::USUAL_TTL; // the id ends with the TTL in minutes
        $options = [...($group ? ['GROUP'] : []), 'DELAY', $seconds, 'FREE'];
        if ($expires && !$hasDeadline) {
            $ttl = $seconds + ($this->client->queueSettings($job->queue)['ttl'] ?? Client::USUAL_TTL);
            if (!$this->consumer->offer($job, 'NACK', 'TTL', min($ttl, Client::LONGEST_TTL), ...$options)) {
                $this->replace($job, $shown, new Retry($seconds, free: true));
            }
        } elseif ($expires && $shown['ttl'] <= $seconds) {
            $this->fail($job, new Bury('postponed beyond its TTL'));
        } else {
            $this->consumer->finish($job, 'NACK', ...$options);
        }
    }

    /** If the broker cannot change the job as asked, a new job replaces it. */
    private function retry(Job $job, Retry $retry): void
    {
        if ($this->consumer->offerRetry($job, $retry, $retry->options(Reason::of($retry->getMessage(), $retry)))) {
            return;
        }
        $shown = $this->client->showCopy($job->id);
        $wasLastTry = !$retry->free && ($shown['max-tries'] ?? 0) === $job->tries + 1;
        if ($shown === null || $wasLastTry) {
            $this->fail($job, $retry);
        } else {
            $this->replace($job, $shown, $retry);
        }
    }

    /** @param array<string, mixed> $shown the fields of the job */
    private function replace(Job $job, array $shown, Retry $retry): void
    {
        $tries = $job->tries + ($retry->free ? 0 : 1);
        try {
            $this->consumer->replace($job, $retry->body ?? $job->body, [
                'delay' => max(0, $retry->seconds ?? $shown['backoff-base']),
                'ttl' => $retry->ttl,
                'retry' => $shown['retry'],
                'replicate' => $shown['repl'],
                'sync' => min($shown['repl'], 2), // as by default, so that one lost node is no obstacle
                'priority' => $shown['priority'] === self::USUAL_PRIORITY ? null : $shown['priority'],
                'maxTries' => $shown['max-tries'] > 0 ? max(1, $shown['max-tries'] - $tries) : null,
                'backoff' => $shown['backoff-base'] > 0 ? [$shown['backoff-base'], $shown['backoff-max']] : null,
                'keep' => ($shown['keep'] ?? 0) ?: null,
                'group' => $shown['group'] ?? null,
            ]);
        } catch (DisqoException $e) {
            $this->fail($job, $e);
        }
    }

    private function fail(Job $job, Throwable $error): void
    {
        $message = $error->getMessage() ?: $error::class;
        $reason = Reason::of($message, $error);
        if ($error instanceof Bury) {
            $this->consumer->finish($job, 'BURY', ...Failure::reason($reason));
        } elseif ($error instanceof Fail) {
            $this->consumer->fail($job, $reason);
        } else {
            $this->consumer->finish($job, 'NACK', ...Failure::options($this->client, $job->id, $job->tries, $reason));
        }
        $place = basename($error->getFile()) . ':' . $error->getLine();
        $this->log->error('a job failed', ['error' => $message, 'at' => $place] + $job->context(), $error);
    }
}
