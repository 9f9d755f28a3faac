<?php

declare(strict_types=1);

namespace Disqo;

use WeakReference;

/**
 * Keeps a job from other workers while its handler runs. PHP has no threads, and runs no signal handler while it waits
 * in a system call. So another process renews the lease: see Keeper. It ends with this one, but is
 * not its child, so that the application's pcntl_wait() does not see it.
 *
 * What they say to each other is lines. The other process says "ready" first, then "detached" or, without pcntl,
 * "attached". This one sends the settings of its client as JSON when they are new, names the job to hold and its tries,
 * or sends an empty line to release it. The other one answers the empty line with the seconds that are left of the
 * lease. It says "lost" when the lease is lost.
 *
 * If this process ends while it has a job, the other one sends a NACK. For a held job that is no failure, unless the
 * handler has ended the process: then this one says "failed" first.
 */
final class Lease
{
    /** Seconds that a job has if the producer says nothing. */
    public const USUAL = 300.0;

    /** Seconds until the other process must say "ready". */
    private const START_TIME = 60;

    /** @var ?resource */
    private $process = null;

    /** @var array{resource, resource} the standard input and output of the process */
    private array $pipes;

    /** @var array<string, mixed> those of the client, as the process knows them */
    private array $settings = [];

    private ?string $id = null;
    private bool $lost = false;

    /** The process that started the other one. A child that a handler forks must leave the lease alone. */
    private int $owner = 0;

    public function __construct(private readonly Client $client, private readonly bool $held = false)
    {
    }

    public function __destruct()
    {
        if ($this->process !== null && $this->owner === getmypid()) {
            array_map('fclose', $this->pipes);
            proc_close($this->process);
        }
    }

    /** Call it before asking for a job: on a busy machine, a short lease is over before PHP has started. */
    public function prepare(): void
    {
        if ($this->owner !== getmypid() || $this->hasEnded()) {
            $this->start();
        }
    }

    public function hold(string $id, int $tries = 0): void
    {
        $this->prepare();
        $settings = $this->client->settings();
        $settings['name'] ??= ProcessName::get(); // the other process speaks for this one
        if ($settings !== $this->settings) { // for example, HELLO has named more nodes
            $this->settings = $settings;
            @fwrite($this->pipes[0], json_encode($settings, JSON_THROW_ON_ERROR) . "\n");
        }
        $this->id = $id;
        $this->lost = false;
        @fwrite($this->pipes[0], "$id $tries\n");
    }

    /**
     * Ends the renewal of a job, by default of the one that is held. No WORKING is sent after that, since it would take
     * the job from its queue. Returns how many seconds the lease still has.
     */
    public function release(?string $id = null): float
    {
        if ($this->id === null || ($id ?? $this->id) !== $this->id) {
            return 0.0;
        }
        return $this->end('');
    }

    /** Ends the renewal of the job, and returns how many seconds its lease still has. */
    private function end(string $line): float
    {
        $this->id = null;
        @fwrite($this->pipes[0], "$line\n");
        while (($line = fgets($this->pipes[1])) !== false) {
            if ($line !== "lost\n") {
                return (float) $line;
            }
        }
        return self::USUAL; // somebody has ended the process
    }

    public function isLost(string $id): bool
    {
        if ($id !== $this->id) {
            return true;
        }
        if (!$this->lost && $this->owner === getmypid() && $this->hasOutput()) {
            $this->lost = in_array(fgets($this->pipes[1]), ["lost\n", false], true); // false: the process is gone
        }
        return $this->lost;
    }

    private function hasOutput(): bool
    {
        $ready = [$this->pipes[1]];
        $none = null;
        return @stream_select($ready, $none, $none, 0) === 1;
    }

    /** Whether the other process is gone. It skips a "lost" about the previous job. */
    private function hasEnded(): bool
    {
        while ($this->hasOutput()) {
            if (fgets($this->pipes[1]) === false) {
                return true;
            }
        }
        return false;
    }

    /** The process ends by itself. Its connection is still open, so the job does not return before the failure. */
    private function fail(): void
    {
        if ($this->id !== null && $this->owner === getmypid()) {
            $this->end('failed');
        }
    }

    private function start(): void
    {
        if (!function_exists('proc_open')) {
            throw new DisqoException('a worker needs proc_open to renew leases: remove it from disable_functions');
        }
        $pipes = [];
        $command = [PHP_BINARY, __DIR__ . '/keep.php', (string) getmypid(), ...($this->held ? ['held'] : [])];
        $process = proc_open($command, [['pipe', 'r'], ['pipe', 'w'], ['file', 'php://stderr', 'a']], $pipes);
        if ($process === false) {
            throw new DisqoException('cannot start the process that renews leases: ' . implode(' ', $command));
        }
        if (!self::saysReady($pipes[1])) {
            proc_terminate($process, 9);
            proc_close($process);
            throw new DisqoException('the process that renews leases does not start; try: ' . implode(' ', $command));
        }
        if (fgets($pipes[1]) === "detached\n") {
            self::reap($process);
        }
        $this->id = null;
        $this->process = $process;
        $this->pipes = [$pipes[0], $pipes[1]];
        $this->settings = [];
        $this->owner = getmypid();
        if ($this->held) {
            $lease = WeakReference::create($this);
            register_shutdown_function(static fn () => $lease->get()?->fail());
        }
    }

    /**
     * Waits for the child that has forked the other process. proc_close() would also close the pipes.
     *
     * @param resource $process
     */
    private static function reap($process): void
    {
        $until = Clock::now() + self::START_TIME;
        while (proc_get_status($process)['running'] && Clock::now() < $until) {
            Clock::sleep(0.001);
        }
    }

    /**
     * PHP may print warnings before it runs the program, and a signal may interrupt the wait.
     *
     * @param resource $output
     */
    private static function saysReady($output): bool
    {
        $until = Clock::now() + self::START_TIME;
        while (!feof($output) && Clock::now() < $until) {
            [$ready, $none] = [[$output], null];
            if (@stream_select($ready, $none, $none, 1) === 1 && str_ends_with((string) fgets($output), "ready\n")) {
                return true;
            }
        }
        return false;
    }
}
