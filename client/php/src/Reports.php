<?php

declare(strict_types=1);

namespace Disqo;

use Closure;
use WeakReference;

/**
 * Tells the broker how jobs have ended. A report that does not get through is kept, and repeated between jobs.
 *
 * @internal
 */
final class Reports
{
    /** Seconds for which a process that ends still repeats its reports, unless flush() was called. */
    public const EXIT_TIME = 10.0;

    /** So many reports are kept. */
    private const PENDING_MAX = 100;

    /** Seconds until reports are repeated after one was refused. */
    private const PAUSE = 0.5;

    /** @var array<string, array{Closure(): void, array<string, scalar>}> with its log fields, by what it names */
    private array $pending = [];

    private float $notUntil = 0.0;

    /** The process whose reports are pending. */
    private int $owner = 0;

    public function __construct(private readonly Log $log)
    {
    }

    /**
     * Repeats a report for so many seconds, and then keeps it. It throws if the broker refuses it for good.
     *
     * @param string $target the job's id after a success, and otherwise its delivery
     * @param Closure(): void $report
     * @param array<string, scalar> $context
     */
    public function send(string $target, Closure $report, float $seconds, array $context): void
    {
        try {
            Backoff::repeat($report, self::mayPass(...), Clock::now() + $seconds);
        } catch (DisqoException $e) {
            if (!self::mayPass($e)) {
                throw $e;
            }
            $this->log->warning('the end of a job will be reported later', ['error' => $e->getMessage()] + $context);
            $this->keep($target, $report, $context);
        }
    }

    public function isEmpty(): bool
    {
        return $this->pending === [];
    }

    /** Whether a job has succeeded here, and the broker does not know yet. */
    public function hasSuccess(string $id): bool
    {
        return isset($this->pending[$id]) && $this->owner === getmypid();
    }

    /** Repeats the pending reports. It throws if no node can be reached. */
    public function repeat(): void
    {
        try {
            if ($this->pending !== [] && Clock::now() >= $this->notUntil) {
                $this->sendPending();
            }
        } catch (Refused | Unanswered) { // it must not keep the worker from other jobs
            $this->notUntil = Clock::now() + self::PAUSE;
        }
    }

    /**
     * Repeats the pending reports until a time of Clock, and then gives them up.
     *
     * @param ?Closure(): bool $waits can end the wait earlier
     */
    public function flush(float $until, ?Closure $waits = null): void
    {
        $goesOn = fn (DisqoException $e): bool => self::mayPass($e) && ($waits === null || $waits());
        try {
            Backoff::repeat($this->sendPending(...), $goesOn, $until);
        } catch (DisqoException $e) {
            foreach (array_keys($this->pending) as $target) {
                $this->drop($target, $e->getMessage());
            }
        }
    }

    /** @param array<string, scalar> $context */
    private function keep(string $target, Closure $report, array $context): void
    {
        if ($this->owner !== getmypid()) {
            [$this->owner, $this->pending] = [getmypid(), []];
            $reports = WeakReference::create($this);
            register_shutdown_function(static fn () => $reports->get()?->flush(Clock::now() + self::EXIT_TIME));
        }
        if (count($this->pending) >= self::PENDING_MAX) {
            $this->drop(array_key_first($this->pending), 'too many reports are pending');
        }
        $this->pending[$target] = [$report, $context];
    }

    /** Throws at the first report that must wait longer, and moves it to the end. */
    private function sendPending(): void
    {
        foreach ($this->owner === getmypid() ? $this->pending : [] as $target => [$report, $context]) {
            unset($this->pending[$target]);
            try {
                $report();
            } catch (DisqoException $e) {
                $this->pending[$target] = [$report, $context];
                if (self::mayPass($e)) {
                    throw $e;
                }
                $this->drop($target, $e->getMessage());
            }
        }
    }

    private function drop(string $target, string $error): void
    {
        $context = ['error' => $error] + $this->pending[$target][1];
        $this->log->error('the broker did not hear how a job ended, so it may come again', $context);
        unset($this->pending[$target]);
    }

    private static function mayPass(DisqoException $e): bool
    {
        return Remedy::for($e)->isOutage();
    }
}
