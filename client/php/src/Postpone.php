<?php

declare(strict_types=1);

namespace Disqo;

use RuntimeException;

/** A handler throws this to get its job again after so many seconds. That is no failure. */
final class Postpone extends RuntimeException
{
    public function __construct(public readonly int $seconds)
    {
        parent::__construct("postponed for $seconds s");
    }
}
