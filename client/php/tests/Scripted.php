<?php

declare(strict_types=1);

namespace Disqo\Tests;

/** A node that gives fixed replies, for states that are hard to cause in a real one. It records its commands. */
final class Scripted
{
    public readonly string $address;
    public readonly Record $commands;
    private readonly Record $output;
    private readonly Process $process;

    /**
     * @param array<string, string|list<string>> $replies in RESP, by a pattern for the command; other commands get an
     *     error. Those in a list come in turn, and the last one stays. An empty one is silence
     * @param float $delay seconds before the reply to HELLO
     */
    public function __construct(array $replies, float $delay = 0.0)
    {
        [$this->commands, $this->output] = [new Record(), new Record()];
        $arguments = [json_encode($replies), $this->commands->file, "$delay"];
        $this->process = Process::php('scripted-node.php', $this->output->file, ...$arguments);
        Check::until('the node listens', fn (): bool => $this->output->lines() !== []);
        $this->address = $this->output->lines()[0];
    }
}
