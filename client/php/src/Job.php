<?php

declare(strict_types=1);

namespace Disqo;

/** A job that a worker has got. */
final class Job
{
    /**
     * @param int $tries earlier deliveries that failed or whose lease ran out; the loss of a node does not count
     * @param int $token grows with each delivery of the job, so a database can refuse what a late worker writes
     */
    public function __construct(
        public readonly string $id,
        public readonly string $queue,
        public readonly string $body,
        public readonly int $tries,
        public readonly int $token,
        private readonly Lease $lease,
    ) {
    }

    /** Returns how commands name this delivery of the job. */
    public function delivery(): string
    {
        return "$this->id:$this->token";
    }

    /** Whether another worker may have the job by now. A long handler can ask, and throw to end early. */
    public function isLost(): bool
    {
        return $this->lease->isLost($this->delivery());
    }

    /** Returns the fields of a log line about the job. */
    public function context(): array
    {
        return ['id' => $this->id, 'queue' => $this->queue, 'try' => $this->tries + 1];
    }
}
