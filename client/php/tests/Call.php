<?php

declare(strict_types=1);

namespace Disqo\Tests;

use Closure;
use Illuminate\Bus\Queueable;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Queue\InteractsWithQueue;

/** A job of a Laravel application whose handler is set by the test, for a worker in the same process. */
final class Call implements ShouldQueue
{
    use InteractsWithQueue;
    use Queueable;

    /** @var Closure(self): mixed */
    public static Closure $handler;

    public function handle(): void
    {
        (self::$handler)($this);
    }
}
