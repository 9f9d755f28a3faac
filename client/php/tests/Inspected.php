<?php

declare(strict_types=1);

namespace Disqo\Tests;

/** Stands in for InspectedJob of Laravel 13. */
final class Inspected
{
    private function __construct(public readonly string $summary)
    {
    }

    public static function fromPayload(string $payload, ?int $attempts = null, ?string $queue = null): self
    {
        return new self(json_decode($payload)->job . " $queue $attempts");
    }
}
