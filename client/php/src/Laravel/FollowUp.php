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

/**
 * Adds a job that continues accepted work, such as the next step of a chain: through an outage, and only once.
 *
 * @internal
 */
final class FollowUp
{
    /** Seconds for which steps are repeated once the broker is full. Then running jobs go back without a wait. */
    private const MEMORY_TIME = 2.0;

    /** When a step was first refused for lack of memory, in seconds of Clock; null if one was added since. */
    private ?float $fullSince = null;

    private bool $warnedOfKey = false;

    public function __construct(
        private readonly Client $client,
        private readonly Terms $terms,
        private readonly Log $log,
    ) {
    }

    /**
     * Returns the id, or '' if the job will be added later: see Carrier. A worker keeps trying through an outage until
     * it is told to stop, and then gives its running job back.
     *
     * @param string $step what the new job does, the same in each delivery of the running job
     * @param ?string $connection the name of this connection
     * @param ?Key $key the one that the application has given the new job
     */
    public function add(
        string $queue,
        string $payload,
        int $delay,
        string $step,
        ?string $connection,
        ?Key $key,
    ): string {
        $running = Caller::runningJob();
        $given = $key !== null && $this->keeps($key, $queue, $running) ? $key->name : null;
        $isChain = $running !== null && Caller::continuesChain();
        $keyTime = $isChain ? Consumer::FOLLOW_UP_KEY_TIME : Consumer::CALL_KEY_TIME;
        $followUp = new Step(
            $connection === $running?->getConnectionName() ? null : $connection,
            $queue,
            $payload,
            time(),
            $delay,
            $given ?? $running?->keyOfStep($step) ?? bin2hex(random_bytes(16)),
            $given === null ? $keyTime : null,
        );
        return Timeout::pausedDuring(function () use ($followUp, $running): string {
            $goesOn = fn (DisqoException $e): bool => $this->waits($e, $followUp, $running);
            try {
                $id = Backoff::repeat(fn (): string => $followUp->add($this->client, $this->terms), $goesOn);
                $this->fullSince = null;
                return $id;
            } catch (DisqoException $e) {
                return $running !== null && $this->handOver($e, $followUp, $running) ? '' : throw $e;
            }
        });
    }

    /**
     * Whether a follow-up gets the application's key. With that of the running job, it would be dropped as a duplicate.
     * With one that replaces, it could displace a job that is newer than its chain.
     */
    private function keeps(Key $key, string $queue, ?DisqoJob $running): bool
    {
        $keeps = !$key->replace && $key->name !== Key::ofPayload($running?->getRawBody() ?? '')?->name;
        if (!$keeps && !$this->warnedOfKey) {
            $this->warnedOfKey = true;
            $message = 'a follow-up is added without its key if that replaces, or is the key of the running job';
            $this->log->warning("$message: dispatch it in handle() to replace a job", ['queue' => $queue]);
        }
        return $keeps;
    }

    /** Whether the step is tried again here. Without a running job of this driver, nothing else could keep it. */
    private function waits(DisqoException $e, Step $step, ?DisqoJob $running): bool
    {
        $remedy = Remedy::for($e);
        $waits = match (true) {
            $remedy === Remedy::GiveUp, !Caller::workerGoesOn() => false,
            $running === null => true,
            Remedy::needsMemory($e) => !$running->isDeletedOrReleased() && $this->hasJustFilled(),
            default => $remedy->isOutage() && !$running->wentBack(),
        };
        if ($waits) {
            $context = ['queue' => $step->queue, 'error' => $e->getMessage()];
            $this->log->warning('a follow-up cannot be added yet', $context);
        }
        return $waits;
    }

    private function hasJustFilled(): bool
    {
        $this->fullSince ??= Clock::now();
        return Clock::now() < $this->fullSince + self::MEMORY_TIME;
    }

    /** Returns whether the step will be added later. Otherwise the running job goes back, if that can help. */
    private function handOver(DisqoException $e, Step $step, DisqoJob $running): bool
    {
        $remedy = Remedy::for($e);
        if ($remedy === Remedy::GiveUp || $running->wentBack()) {
            return false;
        }
        $onlyQueueRefuses = !$remedy->isOutage() && !Remedy::needsMemory($e);
        if ($onlyQueueRefuses || $running->isDeletedOrReleased()) {
            $context = ['queue' => $step->queue, 'error' => $e->getMessage()];
            $this->log->warning('a follow-up will be added later', $context);
            $running->carry($step);
            return true;
        }
        Caller::workerGoesOn() ? $running->waitForRoom() : $running->giveBack();
        return false;
    }
}
