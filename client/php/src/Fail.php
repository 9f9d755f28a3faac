<?php

declare(strict_types=1);

namespace Disqo;

use RuntimeException;

/**
 * A handler throws it to end its job for good, without leaving a dead job. BREAKER counts the failure, and a kept job
 * shows the message.
 */
final class Fail extends RuntimeException
{
}
