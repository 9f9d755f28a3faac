<?php

declare(strict_types=1);

namespace Disqo\Tests;

use Disqo\Laravel\OnGroup;
use Illuminate\Bus\Queueable;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Queue\InteractsWithQueue;
use RuntimeException;

/** A job of a Laravel application with a group. It notes its group, name and attempt. */
final class Step implements ShouldQueue
{
    use InteractsWithQueue;
    use OnGroup;
    use Queueable;

    public int $tries = 3;

    /** @var list<int> */
    public array $backoff = [0, 1];

    public function __construct(
        private readonly string $record,
        private readonly string $name,
        private readonly int $failures = 0,
        private readonly ?string $account = null,
    ) {
    }

    public function messageGroup(): ?string
    {
        return $this->account;
    }

    public function handle(): void
    {
        Record::add($this->record, "{$this->job->messageGroup()} $this->name{$this->attempts()}");
        if ($this->attempts() <= $this->failures) {
            throw new RuntimeException('not yet');
        }
    }
}
