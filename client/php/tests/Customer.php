<?php

declare(strict_types=1);

namespace Disqo\Tests;

use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Mail\Mailable;

/** Names its group as a listener, a mail, a notification or a broadcast event does. */
final class Customer extends Mailable implements ShouldQueue
{
    public function messageGroup(string $event = 'ann'): string
    {
        return $event;
    }

    public function withMessageGroups(string $recipient, string $channel): string
    {
        return "$recipient by $channel";
    }
}
