<?php

declare(strict_types=1);

namespace Disqo;

use Closure;

/**
 * Repeats an action with growing, random pauses.
 *
 * @internal
 */
final class Backoff
{
    /** In seconds. */
    public const FIRST_PAUSE = 0.1;

    /**
     * Returns the first result, or throws the last error.
     *
     * @param Closure(DisqoException): bool $goesOn whether to try again after an error
     * @param float $until no attempt begins after this time of Clock
     */
    public static function repeat(Closure $action, Closure $goesOn, float $until = INF): mixed
    {
        for ($pause = self::FIRST_PAUSE;; $pause = Consumer::longer($pause)) {
            try {
                return $action();
            } catch (DisqoException $e) {
                if (Clock::now() >= $until || !$goesOn($e)) {
                    throw $e;
                }
            }
            Clock::sleep(min($pause, $until - Clock::now()));
        }
    }
}
