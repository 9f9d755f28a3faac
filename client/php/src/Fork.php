<?php

declare(strict_types=1);

namespace Disqo;

use Closure;
use Throwable;

/**
 * Keeps a child that a handler has forked from acting as the worker.
 *
 * @internal
 */
final class Fork
{
    /** Calls a handler. A child that returns or throws from it ends here, before it could report its parent's job. */
    public static function confine(Closure $handler): mixed
    {
        $worker = getmypid();
        try {
            $result = $handler();
        } catch (Throwable $e) {
            if (getmypid() === $worker) {
                throw $e;
            }
            error_log("disqo: a child process of a handler failed: $e");
            exit(255);
        }
        return getmypid() === $worker ? $result : exit(0);
    }

    /**
     * Handles a signal in this process only. PHP has no fork hooks, so a child restores the previous handler when the
     * signal arrives, and raises it again.
     *
     * @return int|callable the previous handler
     */
    public static function handleSignal(int $signal, Closure $handler): mixed
    {
        $worker = getmypid();
        $previous = pcntl_signal_get_handler($signal);
        pcntl_signal($signal, static function (int $signal, mixed $info) use ($worker, $handler, $previous): void {
            if (getmypid() === $worker) {
                $handler();
            } elseif ($previous === SIG_DFL) {
                pcntl_signal($signal, SIG_DFL);
                function_exists('posix_kill') ? posix_kill(getmypid(), $signal) : exit(128 + $signal);
            } elseif ($previous !== SIG_IGN) {
                $previous($signal, $info);
            }
        });
        return $previous;
    }
}
