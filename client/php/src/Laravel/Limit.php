<?php

declare(strict_types=1);

namespace Disqo\Laravel;

use Disqo\Client;
use Disqo\Job;

/**
 * The MAXTRIES that a job has reached.
 *
 * @internal
 */
final class Limit
{
    /** @param bool $certain false if it is that of the queue, which may have changed since the job was added */
    private function __construct(public readonly int $tries, public readonly bool $certain)
    {
    }

    /** Returns the limit that ends a job if this delivery fails. */
    public static function reachedBy(Job $job, Client $client): ?self
    {
        $shown = $client->showCopy($job->id)['max-tries'] ?? null;
        $ofQueue = Terms::limitsItsTries($job->body) ? 0 : $client->queueSettings($job->queue)['maxtries'] ?? 0;
        $tries = $shown ?? $ofQueue;
        return $tries > 0 && $job->tries + 1 >= $tries ? new self($tries, $shown !== null) : null;
    }
}
