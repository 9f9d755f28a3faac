<?php

declare(strict_types=1);

namespace Disqo;

use Generator;
use LogicException;

/**
 * The options with which a worker reports a failed job.
 *
 * @internal
 */
final class Failure
{
    /** The longest pause of a job without a BACKOFF, in seconds. */
    private const LONGEST_PAUSE = 300;

    /**
     * Returns the options of NACK. The broker would queue a job without a BACKOFF at once, and a job that always fails
     * would spin. So after its second failure and later ones, it waits 1, 2, 4 ... seconds.
     *
     * @param string $id of the job, with or without a token
     * @param int $tries earlier failures of the job
     * @return list<string|int>
     */
    public static function options(Client $client, string $id, int $tries, string $reason): array
    {
        if ($tries === 0 || ($client->showCopy(explode(':', $id)[0])['backoff-base'] ?? 0) > 0) {
            return self::reason($reason);
        }
        return ['DELAY', (int) min(2 ** ($tries - 1), self::LONGEST_PAUSE), ...self::reason($reason)];
    }

    /** Returns the reason of a job whose handler took too long. */
    public static function overdue(int $seconds): string
    {
        return "the handler exceeded its time limit of $seconds s";
    }

    /** Returns what a handler has returned, unless that is work which has not run. */
    public static function unlessFinished(mixed $returned): mixed
    {
        if ($returned instanceof Generator) {
            throw new LogicException('the handler returned a generator, which nothing runs: remove its yield');
        }
        return $returned;
    }

    /** @return list<string> the option REASON of NACK and BURY */
    public static function reason(string $text): array
    {
        return ['REASON', Reason::cut($text)];
    }
}
