<?php

declare(strict_types=1);

namespace Disqo\Laravel;

use DateInterval;
use DateTimeInterface;
use Disqo\Client;
use Disqo\Consumer;
use Disqo\Job as Delivery;
use Illuminate\Container\Container;
use Illuminate\Contracts\Queue\Job as JobContract;
use Illuminate\Queue\Jobs\Job;

/** A job that a worker of Laravel has got. */
final class DisqoJob extends Job implements JobContract
{
    /** From this attempt on, a released job waits at least a second. Without a back-off it would spin. */
    private const SLOW_ATTEMPT = 10;

    /** The id that push() returned, and the attempts before the job was added anew: see Releaser. */
    private readonly string $id;
    private readonly int $earlierAttempts;

    /** Whether Laravel can find a handler in the payload. */
    private readonly bool $readable;

    /**
     * @param ?string $queue the name that the worker asked for; by default the name in the broker
     * @param ?Releaser $releaser without one, release() is always a NACK
     */
    public function __construct(
        Container $container,
        private readonly Consumer $consumer,
        private readonly Delivery $delivery,
        string $connectionName,
        ?string $queue = null,
        private readonly ?Releaser $releaser = null,
    ) {
        $this->container = $container;
        $this->connectionName = $connectionName;
        $this->queue = $queue ?? $delivery->queue;
        $payload = $this->payload();
        $this->id = is_string($payload[Releaser::FIRST_ID] ?? null) ? $payload[Releaser::FIRST_ID] : $delivery->id;
        $this->earlierAttempts = (int) ($payload['attempts'] ?? 0);
        $this->readable = isset($payload['job']);
    }

    public function getJobId(): string
    {
        return $this->id;
    }

    public function getRawBody(): string
    {
        return $this->delivery->body;
    }

    public function attempts(): int
    {
        return $this->earlierAttempts + $this->delivery->tries + 1;
    }

    /** Whether another worker may have the job by now. A long handler can ask `$this->job->isLost()`. */
    public function isLost(): bool
    {
        return $this->delivery->isLost();
    }

    /** As with Redis, a job that was released stays in its queue. */
    public function delete(): void
    {
        $ended = $this->isDeletedOrReleased();
        parent::delete();
        if ($ended) {
            return;
        }
        if ($this->hasFailed() && !$this->readable) { // Laravel cannot store it as a failed job
            $this->consumer->finish($this->delivery, 'BURY', 'REASON', 'the payload is no job of Laravel');
        } else {
            $this->consumer->finish($this->delivery, 'ACKJOB');
        }
    }

    /** Returns the key of the job's group, or null. */
    public function messageGroup(): ?string
    {
        return Groups::ofPayload($this->delivery->body);
    }

    /**
     * Releases the job, and lets its whole group wait with it, as after HTTP 429. That uses up no attempt. The queue
     * must have FAIR, ORDERED or a limit for groups; otherwise only the job waits, and an error is logged.
     *
     * @param DateTimeInterface|DateInterval|int $delay
     */
    public function releaseGroup($delay): void
    {
        if ($this->isDeletedOrReleased()) {
            $this->release($delay);
            return;
        }
        parent::release($delay);
        $seconds = max(1, min((int) $this->secondsUntil($delay), Client::LONGEST_TTL));
        $this->consumer->finish($this->delivery, 'NACK', 'GROUP', 'DELAY', $seconds, 'FREE');
    }

    /** @param DateTimeInterface|DateInterval|int $delay */
    public function release($delay = 0): void
    {
        if ($this->isReleased()) {
            return;
        }
        parent::release($delay);
        $seconds = max((int) $this->secondsUntil($delay), $this->attempts() < self::SLOW_ATTEMPT ? 0 : 1);
        if ($this->releaser === null) {
            $this->consumer->finish($this->delivery, 'NACK', 'DELAY', $seconds);
        } else {
            $this->releaser->release($this->delivery, $this->attempts(), $seconds, $this->isDeleted());
        }
    }
}
