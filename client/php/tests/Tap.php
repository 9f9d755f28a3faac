<?php

declare(strict_types=1);

namespace Disqo\Tests;

/** A proxy in front of a node that records the writes of its clients. A client waits after each: it is a round trip. */
final class Tap
{
    public readonly string $address;
    private readonly Record $record;
    private readonly Record $output;
    private readonly Process $process;

    /** How many writes newWrites() has returned. */
    private int $seen = 0;

    public function __construct(string $node)
    {
        $this->record = new Record();
        $this->output = new Record();
        $this->process = Process::php('tap-proxy.php', $this->output->file, $node, $this->record->file);
        Check::until('the proxy listens', fn (): bool => $this->output->lines() !== []);
        $this->address = $this->output->lines()[0];
    }

    /** @return list<string> the writes since the last call, each as the names of its commands: "ACKJOB GETJOB" */
    public function newWrites(): array
    {
        $writes = array_slice($this->record->lines(), $this->seen);
        $this->seen += count($writes);
        return $writes;
    }
}
