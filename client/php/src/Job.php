<?php

declare(strict_types=1);

namespace Disqo;

/** A job that a worker has got. */
final class Job
{
    private mixed $result = null;
    private bool $sawLoss = false;

    /**
     * @internal
     * @param int $tries earlier deliveries that failed or whose lease ran out; the loss of a node does not count
     * @param int $token grows with each delivery of the job, so a database can refuse what a late worker writes
     * @param int $kicks how often KICK has brought the job back
     */
    public function __construct(
        public readonly string $id,
        public readonly string $queue,
        public readonly string $body,
        public readonly int $tries,
        public readonly int $token,
        private readonly Lease $lease,
        private readonly Client $client,
        public readonly int $kicks,
    ) {
    }

    /**
     * Whether a job is delivered again if it is not acknowledged. With RETRY 0 it is not, and its id is even.
     *
     * @internal
     * @param string $id with or without a token
     */
    public static function comesAgain(string $id): bool
    {
        return hexdec(substr(explode(':', $id)[0], -1)) % 2 === 1;
    }

    /** Returns the key of the job's group, or null. It asks the broker, so call it while the handler runs. */
    public function group(): ?string
    {
        $fields = $this->client->showCopy($this->id)
            ?? throw new Unreachable("no node shows job $this->id: it has ended, or the user lacks +show");
        return $fields['group'] ?? null;
    }

    /**
     * Returns how commands name this delivery of the job.
     *
     * @internal
     */
    public function delivery(): string
    {
        return "$this->id:$this->token";
    }

    /**
     * Whether the job was cancelled, or another worker may have it by now. A long handler can ask, and end early. Once
     * it has got true, the job does not count as done, however the handler ends.
     */
    public function isLost(): bool
    {
        $this->sawLoss = $this->sawLoss || $this->lease->isLost($this->delivery());
        return $this->sawLoss;
    }

    /**
     * Says how far the handler is, for Client::progress() and the dashboard, which shows "42%" as a bar. It never
     * waits. The broker gets the latest text within about a second, cut to 512 bytes.
     */
    public function progress(string $text): void
    {
        $this->lease->progress($this->delivery(), $text);
    }

    /**
     * Whether isLost() has returned true.
     *
     * @internal
     */
    public function sawLoss(): bool
    {
        return $this->sawLoss;
    }

    /**
     * Sets what Client::wait() returns if the handler throws nothing. What the handler returns is not sent.
     *
     * A string is sent as it is, null is no result, and other values are sent as JSON. The work is done even if the
     * result cannot be encoded, has more than 1 MiB, or the broker refuses it. So the worker then logs an error, and
     * acknowledges the job without a result.
     */
    public function setResult(mixed $result): void
    {
        $this->result = $result;
    }

    /**
     * Returns what setResult() has got.
     *
     * @internal
     */
    public function result(): mixed
    {
        return $this->result;
    }

    /**
     * Returns the fields of a log line about the job.
     *
     * @internal
     */
    public function context(): array
    {
        return ['id' => $this->id, 'queue' => $this->queue, 'try' => $this->tries + 1];
    }
}
