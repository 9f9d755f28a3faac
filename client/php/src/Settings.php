<?php

declare(strict_types=1);

namespace Disqo;

use Closure;

/**
 * Caches what QSET has set for queues.
 *
 * @internal
 */
final class Settings
{
    /** Seconds for which QGET is not repeated after a reply, and after a refusal. */
    private const FRESH = 5.0;
    private const REFUSED = 60.0;

    /** Seconds for which an add still uses a reply that is no longer fresh. It is then a minute old. */
    private const STALE = 55.0;

    /** So many queues are remembered. */
    private const QUEUES_MAX = 1000;

    /**
     * @var array<string, array{fresh: float, usable: float, settings: array<string, mixed>}> by queue. The first two
     *     are times of Clock: until when QGET is not repeated, and until when an add does not wait for it
     */
    private array $known = [];

    public function __construct(private readonly Failover $failover, private readonly Riders $riders)
    {
    }

    /**
     * Returns fresh settings. If QGET fails, they are the last known ones, or none: a job must not be refused because
     * of that.
     *
     * @return array<string, mixed>
     */
    public function of(string $queue): array
    {
        if (!$this->is('fresh', $queue)) {
            $this->note($queue, $this->ask($queue));
        }
        return $this->known[$queue]['settings'] ?? [];
    }

    /**
     * Like of(), but they may be stale. Add the job with refreshDuring().
     *
     * @return array<string, mixed>
     */
    public function forAdd(string $queue): array
    {
        return $this->is('usable', $queue) ? $this->known[$queue]['settings'] : $this->of($queue);
    }

    /** Runs an add. If the settings of its queue are stale, a QGET goes in the same write. */
    public function refreshDuring(string $queue, Closure $add): mixed
    {
        if ($this->is('fresh', $queue) || !$this->is('usable', $queue)) {
            return $add();
        }
        try {
            return $this->riders->carry(['QGET', $queue], $add, $reply);
        } finally {
            if ($reply !== null) {
                $this->note($queue, $reply);
            }
        }
    }

    /** @param 'fresh'|'usable' $state */
    private function is(string $state, string $queue): bool
    {
        return Clock::now() < ($this->known[$queue][$state] ?? -INF);
    }

    /** Returns the reply to QGET, or its error. On a new connection, it goes with the greeting. */
    private function ask(string $queue): mixed
    {
        $words = ['QGET', $queue];
        $ask = function (Node $node) use ($words): mixed {
            $reply = $this->riders->withdraw($words) ?? $node->call($words, Client::ANSWER_TIME);
            return $reply instanceof Refused ? throw $reply : $reply;
        };
        $run = fn (): mixed => $this->failover->run($ask, repeatFor: Client::ANSWER_TIME);
        try {
            return $this->riders->carry($words, $run);
        } catch (DisqoException $e) {
            return $e;
        }
    }

    /** @param mixed $reply to QGET, or its error */
    private function note(string $queue, mixed $reply): void
    {
        $isFinal = $reply instanceof Refused && !$reply->isTransient();
        $isOutage = $reply instanceof DisqoException && !$isFinal;
        $last = $this->known[$queue] ?? null;
        if ($isOutage && $last === null) {
            return; // a guess must not outlast the outage
        }
        if (count($this->known) >= self::QUEUES_MAX) {
            $this->known = [];
        }
        $fresh = Clock::now() + ($isFinal ? self::REFUSED : self::FRESH);
        $this->known[$queue] = [
            'fresh' => $fresh,
            'usable' => $isOutage ? $last['usable'] : $fresh + self::STALE,
            'settings' => $reply instanceof DisqoException ? $last['settings'] ?? [] : Client::fields($reply),
        ];
    }
}
