<?php

declare(strict_types=1);

namespace Disqo\Tests;

/** A process that ends with the test. */
final class Process
{
    /** @var resource */
    private $process;

    /** @param list<string> $command */
    public function __construct(array $command, public readonly string $log)
    {
        $output = ['file', $log, 'a'];
        $this->process = proc_open($command, [['file', '/dev/null', 'r'], $output, $output], $pipes);
    }

    /** Runs a script with the include path of this process. */
    public static function php(string $script, string $log, string ...$arguments): self
    {
        $command = [PHP_BINARY, '-d', 'include_path=' . get_include_path(), __DIR__ . "/$script", ...$arguments];
        return new self($command, $log);
    }

    public function __destruct()
    {
        $this->end(SIGKILL);
    }

    public function isRunning(): bool
    {
        return proc_get_status($this->process)['running'];
    }

    public function id(): int
    {
        return proc_get_status($this->process)['pid'];
    }

    public function signal(int $signal): void
    {
        proc_terminate($this->process, $signal);
    }

    /** Signals a worker and the process that renews its leases, as a terminal or systemd does. */
    public function signalWithKeeper(int $signal): void
    {
        $isKeeper = fn (string $file): bool =>
            str_contains((string) @file_get_contents($file), "/keep.php\0{$this->id()}\0");
        foreach (array_filter(glob('/proc/[0-9]*/cmdline'), $isKeeper) as $file) {
            posix_kill((int) basename(dirname($file)), $signal);
        }
        $this->signal($signal);
    }

    /** Whether the process waits in a system call. */
    public function sleeps(): bool
    {
        return str_contains((string) @file_get_contents("/proc/{$this->id()}/status"), "State:\tS");
    }

    /** Sends a signal, and waits until the process has ended. */
    public function end(int $signal): void
    {
        if ($this->isRunning()) {
            $this->signal($signal);
            Check::until('the process has ended', fn (): bool => !$this->isRunning());
        }
    }
}
