<?php

declare(strict_types=1);

namespace Disqo\Laravel;

use Closure;
use Disqo\Clock;
use Disqo\DisqoException;
use Disqo\Log;
use Disqo\Reports;
use Illuminate\Container\Container;
use Illuminate\Contracts\Events\Dispatcher;
use Illuminate\Queue\Events\WorkerStopping;
use WeakReference;

/**
 * Follow-ups for which the broker has no place at all. They exist only in this process, which tries them between jobs,
 * and waits for them before it ends.
 *
 * @internal
 */
final class Backlog
{
    /** With more follow-ups than this, the worker waits. */
    private const PENDING_MAX = 100;

    /** Seconds between attempts. */
    private const PAUSE = 0.5;

    /** @var array<int, array{Closure(): bool, array<string, scalar>}> each attempt with its log fields */
    private array $pending = [];

    private float $notUntil = 0.0;

    /** The process whose follow-ups are pending. */
    private int $owner = 0;

    public function __construct(private readonly Log $log)
    {
    }

    /**
     * @param Closure(): bool $attempt returns whether the broker has the follow-up now
     * @param array<string, scalar> $context
     */
    public function add(Closure $attempt, array $context): void
    {
        if ($attempt()) {
            return;
        }
        $this->own();
        $this->pending[] = [$attempt, $context];
        $this->log->warning('a follow-up waits in the memory of this worker', $context);
        $this->drain(Caller::isDaemon() ? self::PENDING_MAX : 0);
    }

    /** Tries the follow-ups again, unless it has just done so. */
    public function repeat(): void
    {
        if ($this->pending === [] || Clock::now() < $this->notUntil || $this->owner !== getmypid()) {
            return;
        }
        foreach ($this->pending as $position => [$attempt]) {
            try {
                if ($attempt()) {
                    unset($this->pending[$position]);
                }
            } catch (DisqoException $e) {
                $this->drop($position, $e->getMessage());
            }
        }
        $this->notUntil = Clock::now() + self::PAUSE;
    }

    /** Waits until at most $count follow-ups are left. It gives up a while after the worker was told to stop. */
    private function drain(int $count): void
    {
        Timeout::pausedDuring(function () use ($count): void {
            $until = INF;
            while (count($this->pending) > $count && $this->owner === getmypid()) {
                $until = Caller::workerGoesOn() ? INF : min($until, Clock::now() + Reports::EXIT_TIME);
                if (Clock::now() < $until) {
                    Clock::sleep($this->notUntil - Clock::now());
                    $this->repeat();
                } else {
                    $this->drop(array_key_first($this->pending), 'the worker stops');
                }
            }
        });
    }

    private function own(): void
    {
        if ($this->owner === getmypid()) {
            return;
        }
        $this->owner = getmypid();
        $this->pending = [];
        $backlog = WeakReference::create($this);
        $drain = static fn () => $backlog->get()?->drain(0);
        Container::getInstance()->make(Dispatcher::class)->listen(WorkerStopping::class, $drain);
        register_shutdown_function($drain); // a later job may end the process
    }

    private function drop(int $position, string $error): void
    {
        $this->log->error('a follow-up is lost', ['error' => $error] + $this->pending[$position][1]);
        unset($this->pending[$position]);
    }
}
