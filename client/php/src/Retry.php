<?php

declare(strict_types=1);

namespace Disqo;

use RuntimeException;

/** A handler throws it to fail its job, and get it again later. */
final class Retry extends RuntimeException
{
    /**
     * @param ?int $seconds the delay; null: as the job's BACKOFF says
     * @param ?string $body replaces the job's body
     * @param bool $free the job only waits, which is no failure
     * @param bool $yieldPlace the job goes behind those that wait, and blocks no ORDERED group meanwhile
     * @param ?int $ttl the job lives for at least so many seconds from now
     */
    public function __construct(
        public readonly ?int $seconds,
        public readonly ?string $body = null,
        string $reason = 'retried',
        public readonly bool $free = false,
        public readonly bool $yieldPlace = false,
        public readonly ?int $ttl = null,
    ) {
        parent::__construct($reason);
    }

    /**
     * @internal
     * @param ?string $reason by default the message
     * @return list<string|int> the options of NACK
     */
    public function options(?string $reason = null): array
    {
        return [
            ...($this->seconds === null ? [] : ['DELAY', max(0, min($this->seconds, Client::LONGEST_TTL))]),
            ...($this->free ? ['FREE'] : Failure::reason($reason ?? $this->getMessage())),
            ...($this->yieldPlace ? ['YIELD'] : []),
            ...($this->ttl === null ? [] : ['TTL', $this->ttl]),
            ...($this->body === null ? [] : ['BODY', $this->body]),
        ];
    }
}
