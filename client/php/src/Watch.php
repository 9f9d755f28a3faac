<?php

declare(strict_types=1);

namespace Disqo;

use Closure;

/**
 * Does in the Keeper's process what a Worker cannot do while its handler is in a call that no signal interrupts: it
 * reports a stuck handler, and ends a stop. The application's logger is out of reach, so it writes to PHP's error log.
 *
 * Such a worker does not even run its handler of SIGTERM. So the watch also listens for the signals itself, which reach
 * it if they are sent to the process group.
 *
 * @internal
 */
final class Watch
{
    /** Seconds between two lines about a stuck handler. */
    private const REMINDER = 60.0;

    /** Seconds in which a worker that is not blocked tells of a signal. */
    private const TELL_TIME = 0.5;

    /** Seconds in which such a worker ends its stop itself. Its alarm counts whole seconds. */
    private const END_TIME = 1.5;

    private readonly Log $log;
    private Stop $stop;

    /** @var array<string, scalar> the log fields of the job */
    private array $job = [];

    /** These are in seconds of Clock, and INF if there is no such event. */
    private float $startedAt = INF; // of the running handler or hook
    private float $limitAt = INF;
    private float $stuckLineAt = INF;
    private float $toldAt = INF; // when the worker said that it stops

    private bool $announced = false;
    private bool $cancelled = false;

    /** @param Closure(): void $giveBack returns the worker's job to its queue, if it has one that has not failed */
    public function __construct(
        private readonly int $worker,
        private readonly int $stopTime,
        private readonly Closure $giveBack,
    ) {
        $this->log = new Log(null);
        $this->stop = new Stop($stopTime);
        if (function_exists('pcntl_signal')) {
            pcntl_async_signals(true);
            pcntl_signal(SIGTERM, $this->hear(...));
            pcntl_signal(SIGINT, $this->hear(...));
        }
    }

    /**
     * Notes that a handler or hook starts.
     *
     * @param array<string, scalar> $job
     */
    public function start(array $job): void
    {
        $this->job = $job;
        $this->startedAt = Clock::now();
        if ($this->toldAt === INF && $this->startedAt > $this->stop->begunAt + self::TELL_TIME) {
            $this->stop = new Stop($this->stopTime); // the signal was not for the worker, which goes on
            $this->announced = $this->cancelled = false;
        }
    }

    /** Notes that it has ended. */
    public function end(): void
    {
        $this->startedAt = INF;
        $this->limit(0);
    }

    /** Sets the time limit of the running handler; 0 ends it. */
    public function limit(int $seconds): void
    {
        $this->limitAt = $seconds > 0 ? Clock::now() + $seconds : INF;
        $this->stuckLineAt = $this->limitAt + Stop::STUCK_AFTER;
    }

    /** Notes that the worker stops, or has got a second Ctrl-C. */
    public function tell(bool $hurried): void
    {
        $this->toldAt = min($this->toldAt, Clock::now());
        $this->stop->begin();
        if ($hurried) {
            $this->stop->hurry();
        }
    }

    /** Returns when act() has something to do, in seconds of Clock. */
    public function dueAt(): float
    {
        return $this->startedAt === INF
            ? INF
            : min($this->stuckLineAt, $this->announceAt(), $this->cancelAt(), $this->killAt());
    }

    /** Does one thing that is due. */
    public function act(): void
    {
        $now = Clock::now();
        if ($now >= $this->stuckLineAt) {
            $this->stuckLineAt = $now + self::REMINDER;
            $message = '1 of 1 handlers is stuck after its time limit, so this worker cannot work any more: restart it';
            $this->log->error($message, $this->job);
        } elseif ($now >= $this->killAt()) {
            $this->kill();
        } elseif ($now >= $this->announceAt()) {
            $this->announced = true;
            $this->log->warning($this->stop->notice(), $this->job);
        } elseif ($now >= $this->cancelAt()) {
            $this->cancelled = true;
            $this->signal(SIGALRM);
        }
    }

    private function hear(int $signal): void
    {
        $this->stop->isHurriedBy($signal) ? $this->stop->hurry() : $this->stop->begin();
    }

    private function announceAt(): float
    {
        $isStuck = $this->stop->begunAt >= $this->limitAt + Stop::STUCK_AFTER;
        return $this->announced || $this->toldAt < INF || $isStuck ? INF : $this->stop->begunAt + self::TELL_TIME;
    }

    /** A worker that has learned of the signal late would throw Stopped too late. */
    private function cancelAt(): float
    {
        $isLate = $this->toldAt > $this->stop->begunAt + self::TELL_TIME;
        return $isLate && !$this->cancelled ? max($this->stop->cancelAt, $this->stop->begunAt + self::TELL_TIME) : INF;
    }

    private function killAt(): float
    {
        return $this->stop->endOf($this->startedAt, $this->limitAt) + self::END_TIME;
    }

    /** The job goes back first, because a supervisor may end this process as soon as the worker is gone. */
    private function kill(): void
    {
        $this->log->error('the worker stops, but its handler or hook is blocked, so its process is killed', $this->job);
        ($this->giveBack)();
        $this->end();
        $this->signal(9); // SIGKILL, a name that only pcntl defines
    }

    private function signal(int $signal): void
    {
        if (!function_exists('posix_kill') || !posix_kill($this->worker, $signal)) {
            $this->log->warning('the worker cannot be sent a signal: that needs the extension posix', $this->job);
        }
    }
}
