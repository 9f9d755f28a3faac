<?php

declare(strict_types=1);

namespace Disqo\Laravel;

use Disqo\Client;

/**
 * A follow-up that has not been added yet. Its properties are stored in the payload of a Carrier.
 *
 * @internal
 */
final class Step
{
    /**
     * @param ?string $connection null: that of the job which has dispatched it
     * @param string $queue the name in the broker
     * @param int $dispatchedAt the Unix time at which its delay began
     * @param ?int $keyTime seconds for which the UNIQUE key stays reserved; null if the application has given it
     */
    public function __construct(
        public readonly ?string $connection,
        public readonly string $queue,
        public readonly string $payload,
        public readonly int $dispatchedAt,
        public readonly int $delay,
        public readonly string $key,
        public readonly ?int $keyTime,
    ) {
    }

    /** Tries once to add it, and returns the id. */
    public function add(Client $client, Terms $terms): string
    {
        $waited = max(0, time() - $this->dispatchedAt - 1); // whole seconds that have certainly passed
        [$body, $options] = $terms->ofFollowUp($this->queue, $this->payload, $this->delay - $waited);
        return $client->add($this->queue, $body, ...$options, unique: $this->key, uniqueFor: $this->keyTime);
    }
}
