<?php

declare(strict_types=1);

namespace Fleet;

use Illuminate\Bus\Queueable;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Queue\InteractsWithQueue;

/** The job of the Laravel driver. */
final class Task implements ShouldQueue
{
    use InteractsWithQueue;
    use Queueable;

    public function __construct(public string $body, public ?int $tries = null)
    {
    }

    public function handle(): void
    {
        [$action, $name] = explode(' ', $this->body, 2);
        Driver::note('start', $name);
        if ($action === 'retry' && $this->attempts() === 1) {
            Driver::gate($name);
            Driver::note('fail', $name);
            $this->release();
            return;
        }
        $ofLaravel = pcntl_signal_get_handler(SIGTERM);
        if ($action === 'fork') { // children inherit Laravel's own handler, with every queue driver
            pcntl_signal(SIGTERM, SIG_DFL);
        }
        Driver::act($action === 'retry' ? 'ok' : $action, $name, fn (string $body) => dispatch(new self($body)));
        pcntl_signal(SIGTERM, $ofLaravel);
    }
}
