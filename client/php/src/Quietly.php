<?php

declare(strict_types=1);

namespace Disqo;

use Closure;

/**
 * Keeps expected warnings from the application's error handler, which may throw them in spite of "@".
 *
 * @internal
 */
final class Quietly
{
    /** @param ?string $warning gets the first warning */
    public static function run(Closure $action, ?string &$warning = null): mixed
    {
        set_error_handler(function (int $level, string $message) use (&$warning): bool {
            $warning ??= $message;
            return true;
        });
        try {
            return $action();
        } finally {
            restore_error_handler();
        }
    }
}
