<?php

declare(strict_types=1);

namespace Disqo\Laravel;

use Closure;

/**
 * The worker's --timeout, which is an alarm.
 *
 * @internal
 */
final class Timeout
{
    /** Stops the clock during a wait for the broker, so that an outage does not fail a job that has done its work. */
    public static function pausedDuring(Closure $wait): mixed
    {
        $left = function_exists('pcntl_alarm') ? pcntl_alarm(0) : 0;
        try {
            return $wait();
        } finally {
            if ($left > 0) {
                pcntl_alarm($left);
            }
        }
    }
}
