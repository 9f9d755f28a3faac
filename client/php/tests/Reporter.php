<?php

declare(strict_types=1);

namespace Disqo\Tests;

use Illuminate\Contracts\Debug\ExceptionHandler;
use Throwable;

/** Logs the exceptions that a worker of Laravel reports. */
final class Reporter implements ExceptionHandler
{
    public function report(Throwable $e): void
    {
        error_log($e::class . ': ' . $e->getMessage());
    }

    public function shouldReport(Throwable $e): bool
    {
        return true;
    }

    public function render($request, Throwable $e): void
    {
    }

    public function renderForConsole($output, Throwable $e): void
    {
    }
}
