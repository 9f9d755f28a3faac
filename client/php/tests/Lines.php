<?php

declare(strict_types=1);

namespace Disqo\Tests;

use Psr\Log\AbstractLogger;

/** A logger that keeps its messages. */
final class Lines extends AbstractLogger
{
    /** @var list<string> */
    public array $messages = [];

    public function log($level, $message, array $context = []): void
    {
        $this->messages[] = (string) $message;
    }
}
