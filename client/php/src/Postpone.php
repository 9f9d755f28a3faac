<?php

declare(strict_types=1);

namespace Disqo;

use RuntimeException;

/**
 * A handler throws this to get its job again after so many seconds. That is no failure.
 *
 * With $group, no job of the same group is delivered meanwhile, as after HTTP 429. The queue must have FAIR, ORDERED or
 * a limit for groups; otherwise only the job waits, and the worker logs an error.
 */
final class Postpone extends RuntimeException
{
    public function __construct(public readonly int $seconds, public readonly bool $group = false)
    {
        parent::__construct("postponed for $seconds s");
    }
}
