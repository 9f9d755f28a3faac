<?php

declare(strict_types=1);

namespace Disqo\Tests;

use Illuminate\Bus\Queueable;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Queue\InteractsWithQueue;
use RuntimeException;
use Throwable;

/** A job of a Laravel application. It notes what happens to it. */
final class Task implements ShouldQueue
{
    use InteractsWithQueue;
    use Queueable;

    /** @param list<int> $backoff */
    public function __construct(
        private readonly string $record,
        private readonly string $name,
        private readonly int $seconds = 0,
        private readonly int $failures = 0,
        public readonly ?int $tries = 1,
        public readonly array $backoff = [0],
        public readonly ?int $timeout = null,
        private readonly ?string $awaits = null,
    ) {
    }

    public function handle(): void
    {
        Record::add($this->record, "begin $this->name {$this->attempts()}");
        if ($this->awaits !== null) {
            Record::await($this->record, $this->awaits);
        }
        if ($this->seconds > 0) {
            $this->timeout === null ? shell_exec("sleep $this->seconds") : sleep($this->seconds);
        }
        if ($this->attempts() <= $this->failures) {
            throw new RuntimeException('not yet');
        }
        Record::add($this->record, "end $this->name");
    }

    public function failed(Throwable $e): void
    {
        Record::add($this->record, "failed $this->name {$e->getMessage()}");
    }
}
