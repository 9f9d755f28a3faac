<?php

declare(strict_types=1);

namespace Disqo;

/**
 * Time that no change of the system's clock moves.
 *
 * @internal
 */
final class Clock
{
    /** Returns seconds since an unknown moment. */
    public static function now(): float
    {
        return hrtime(true) / 1e9;
    }

    /** Waits, less if a signal comes. */
    public static function sleep(float $seconds): void
    {
        usleep((int) max(0, $seconds * 1e6));
    }
}
