<?php

declare(strict_types=1);

namespace Disqo\Tests;

use Closure;
use RuntimeException;

/** What tests expect. */
final class Check
{
    public static function same(mixed $want, mixed $got): void
    {
        if ($want !== $got) {
            throw new RuntimeException('want ' . var_export($want, true) . ', got ' . var_export($got, true));
        }
    }

    /** Waits until a condition is true. */
    public static function until(string $what, Closure $condition, float $seconds = 90): void
    {
        for ($end = microtime(true) + $seconds; !$condition(); usleep(20_000)) {
            if (microtime(true) > $end) {
                throw new RuntimeException("still not so after $seconds s: $what");
            }
        }
    }

    /**
     * Returns a test that gives $check a RETRY which its worker must renew in time, and that outlasts the stalls of
     * a busy machine.
     *
     * @param Closure(int): void $check
     */
    public static function withShortLease(Closure $check): Closure
    {
        return fn () => $check(4);
    }

    /**
     * @param class-string $class
     * @return object what was thrown
     */
    public static function throws(string $class, Closure $do): object
    {
        try {
            $do();
        } catch (\Throwable $e) {
            self::same($class, $e::class);
            return $e;
        }
        throw new RuntimeException("$class was not thrown");
    }
}
