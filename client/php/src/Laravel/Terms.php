<?php

declare(strict_types=1);

namespace Disqo\Laravel;

use Disqo\Client;

/** The delay, lease, TTL and KEEP with which a connection adds jobs. */
final class Terms
{
    /**
     * @param int $retryAfter seconds until another worker gets a job if its worker was lost
     * @param int $ttl seconds that a job is kept after it was due, or after its retryUntil
     * @param int $keep seconds that the broker keeps a job after its end; 0: not at all
     */
    public function __construct(
        private readonly int $retryAfter,
        private readonly int $ttl,
        private readonly int $keep = 0,
    ) {
    }

    /** @return array{delay: int, retry: int, ttl: int, keep: ?int} options of Client::add() */
    public function of(string $payload, int $delay): array
    {
        $delay = max(0, min($delay, Client::LONGEST_TTL - Client::USUAL_TTL));
        $ttl = $this->ttl;
        if ($ttl < Client::LONGEST_TTL) {
            $retryUntil = (int) (json_decode($payload, true)['retryUntil'] ?? 0);
            $ttl += max($delay, $retryUntil - time());
        }
        return [
            'delay' => $delay,
            'retry' => max(1, $this->retryAfter), // 0 would mean at most once, which loses a dying worker's job
            'ttl' => (int) min($ttl, Client::LONGEST_TTL),
            'keep' => $this->keep ?: null,
        ];
    }

    /** Whether a job whose TTL has $left seconds would leave a worker too little time after a delay. */
    public function expiresEarly(int $left, int $delay): bool
    {
        return $left - $delay < min($this->ttl, Client::USUAL_TTL);
    }
}
