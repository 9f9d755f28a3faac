<?php

declare(strict_types=1);

namespace Disqo\Laravel;

use Disqo\Backoff;
use Disqo\Client;
use Disqo\Clock;
use Disqo\Consumer;
use Disqo\DisqoException;
use Disqo\Log;
use Disqo\Remedy;

/** Adds a job that continues accepted work, such as the next step of a chain: through an outage, and only once. */
final class FollowUp
{
    /** Seconds for which a step is repeated while the broker is full. Then the running job goes back. */
    private const MEMORY_TIME = 2.0;

    public function __construct(
        private readonly Client $client,
        private readonly Terms $terms,
        private readonly Log $log,
    ) {
    }

    /**
     * Returns the id. A worker keeps trying until it is told to stop, and then gives its running job back.
     *
     * @param string $step what the new job does, the same in each delivery of the running job
     */
    public function add(string $queue, string $payload, int $delay, string $step): string
    {
        $running = Caller::runningJob();
        $key = $running?->keyOfStep($step) ?? bin2hex(random_bytes(16));
        $add = function () use ($queue, $payload, $delay, $key): string {
            [$body, $terms] = $this->terms->ofFollowUp($queue, $payload, $delay);
            $terms += ['unique' => $key, 'uniqueFor' => Consumer::FOLLOW_UP_KEY_TIME];
            return $this->client->add($queue, $body, ...$terms);
        };
        $until = Clock::now() + self::MEMORY_TIME;
        $goesOn = function (DisqoException $e) use ($queue, $running, $until): bool {
            if (Remedy::for($e) === Remedy::GiveUp) {
                return false;
            }
            if (!Caller::workerGoesOn()) {
                $running?->giveBack();
                return false;
            }
            $canGoBack = $running !== null && !$running->isDeletedOrReleased();
            if ($canGoBack && Remedy::needsMemory($e) && Clock::now() >= $until) {
                $running->waitForRoom();
                return false;
            }
            $this->log->warning('a follow-up cannot be added yet', ['queue' => $queue, 'error' => $e->getMessage()]);
            return true;
        };
        return Timeout::pausedDuring(fn (): string => Backoff::repeat($add, $goesOn));
    }
}
