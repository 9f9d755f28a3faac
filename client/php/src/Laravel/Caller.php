<?php

declare(strict_types=1);

namespace Disqo\Laravel;

use Illuminate\Bus\Batch;
use Illuminate\Bus\ChainedBatch;
use Illuminate\Queue\CallQueuedHandler;
use Illuminate\Queue\Worker;
use Illuminate\Queue\WorkerOptions;
use Illuminate\Support\Str;
use Throwable;

/**
 * Finds out why Laravel calls the driver. Its contract for drivers does not say, and no event does in all versions, so
 * this class reads the call stack. An unknown caller gets the plain behavior of push(), pop() and release().
 *
 * @internal
 */
final class Caller
{
    /** Whether a job is dispatched as the next step of a chain, or by a callback of a chain, batch or failed job. */
    public static function continuesWork(): bool
    {
        foreach (debug_backtrace(DEBUG_BACKTRACE_IGNORE_ARGS) as $frame) {
            $class = $frame['class'] ?? '';
            $continues = match ($frame['function']) {
                'dispatchNextJobInChain' => true, // of a trait, so the class is the user's
                'recordSuccessfulJob' => $class === Batch::class,
                'failed' => $class === CallQueuedHandler::class,
                'handle' => $class === ChainedBatch::class,
                default => false,
            };
            if ($continues) {
                return true;
            }
        }
        return false;
    }

    /** Whether a job is dispatched as the next step of a chain. */
    public static function continuesChain(): bool
    {
        return self::isInside('dispatchNextJobInChain');
    }

    /** Whether a batch has counted a job as done, and calls its callbacks. */
    public static function isBatchCallback(): bool
    {
        return self::isInside('recordSuccessfulJob');
    }

    /** Whether the worker goes on with other jobs, unlike with --once. */
    public static function isDaemon(): bool
    {
        return isset(self::workerCalls()['daemon']);
    }

    /** Returns the job that the worker runs, from any connection of this driver. */
    public static function runningJob(): ?DisqoJob
    {
        $job = self::workerCalls()['process'][1] ?? null;
        return $job instanceof DisqoJob ? $job : null;
    }

    /** Whether the caller is a worker that has not been told to stop. */
    public static function workerGoesOn(): bool
    {
        return !(self::worker()->shouldQuit ?? true);
    }

    public static function worker(): ?Worker
    {
        $frames = debug_backtrace(DEBUG_BACKTRACE_PROVIDE_OBJECT | DEBUG_BACKTRACE_IGNORE_ARGS);
        foreach (array_column($frames, 'object') as $object) {
            if ($object instanceof Worker) {
                return $object;
            }
        }
        return null;
    }

    /** Returns the exception because of which the worker releases a job. */
    public static function exception(): ?Throwable
    {
        return self::workerCalls()['handleJobException'][3] ?? null;
    }

    /** Returns --tries of the worker that runs a job. */
    public static function tries(): ?int
    {
        $options = self::workerCalls()['process'][2] ?? null;
        return $options === null ? null : (int) $options->maxTries;
    }

    /** Returns --tries while the worker decides whether an exception or a timeout ends a job, and otherwise null. */
    public static function triesAfterFailure(): ?int
    {
        $tries = self::workerCalls()['markJobAsFailedIfWillExceedMaxAttempts'][2] ?? null;
        return $tries === null ? null : (int) $tries;
    }

    /** @return array{?string, ?WorkerOptions} the last queue and the options of the worker that asks for a job */
    public static function pollingWorker(): array
    {
        $calls = self::workerCalls();
        $loop = $calls['daemon'] ?? $calls['runNextJob'] ?? null;
        return isset($loop, $calls['getNextJob']) ? [Str::afterLast((string) $loop[1], ','), $loop[2]] : [null, null];
    }

    private static function isInside(string $method): bool
    {
        return in_array($method, array_column(debug_backtrace(DEBUG_BACKTRACE_IGNORE_ARGS), 'function'), true);
    }

    /** @return array<string, list<mixed>> the running methods of the worker, with their arguments */
    private static function workerCalls(): array
    {
        $calls = [];
        foreach (debug_backtrace(0) as $frame) {
            if (($frame['class'] ?? '') === Worker::class) {
                $calls[$frame['function']] ??= $frame['args'] ?? [];
            }
        }
        return $calls;
    }
}
