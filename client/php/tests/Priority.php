<?php

declare(strict_types=1);

namespace Disqo\Tests;

/** Names of queues, as an application of Laravel can give them. */
enum Priority: string
{
    case High = 'high';
}
