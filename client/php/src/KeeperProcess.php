<?php

declare(strict_types=1);

namespace Disqo;

/**
 * Starts the process in which Keeper runs, and carries lines to and from it. It ends with this process, but is not its
 * child, so that the application's pcntl_wait() does not see it. It says "ready" first, then "detached" or, without
 * pcntl, "attached".
 *
 * @internal
 */
final class KeeperProcess
{
    /** Seconds until the process must say "ready", and for each later answer beyond what it waits for. */
    private const ANSWER_TIME = 60.0;

    /** The process gets the worker's values of these settings, which may come from "php -d". */
    private const SETTINGS = [
        'extension_dir', 'disable_functions', 'open_basedir', 'openssl.cafile', 'openssl.capath', 'error_log',
    ];

    /** The process reads it at its descriptor 3. */
    public readonly ?Progress $progress;

    /** @var resource */
    private $process;

    /** @var array{resource, resource} its standard input and output */
    private array $pipes = [];

    private readonly int $owner;
    private bool $ended = false;

    /** @param bool $tls whether the process is of no use without OpenSSL */
    public function __construct(bool $held, bool $tls)
    {
        if (!function_exists('proc_open')) {
            throw new DisqoException('a worker needs proc_open to renew leases: remove it from disable_functions');
        }
        $this->owner = getmypid();
        $this->progress = Progress::open();
        $flags = array_keys(array_filter(['held' => $held, 'tls' => $tls, 'progress' => $this->progress]));
        $command = [PHP_BINARY, ...self::options(), __DIR__ . '/keep.php', (string) $this->owner, ...$flags];
        $descriptors = [['pipe', 'r'], ['pipe', 'w'], ['file', 'php://stderr', 'a'], $this->progress?->reader];
        $process = proc_open($command, array_filter($descriptors), $this->pipes);
        if ($process === false) {
            throw new DisqoException('cannot start the process that renews leases: ' . implode(' ', $command));
        }
        $this->process = $process;
        do {
            $line = $this->read(); // PHP may print warnings before it runs the program
        } while ($line !== null && !str_ends_with($line, 'ready'));
        if ($line === null) {
            proc_terminate($process, 9);
            throw new DisqoException('the process that renews leases does not start; try: ' . implode(' ', $command));
        }
        if ($this->read() === 'detached') {
            $this->reap();
        }
    }

    public function __destruct()
    {
        if ($this->isOwn()) {
            array_map('fclose', $this->pipes);
            $this->ended || proc_close($this->process);
        }
    }

    /** Whether this process has started it. A child that a handler forks must leave it alone. */
    public function isOwn(): bool
    {
        return $this->owner === getmypid();
    }

    /** Whether a write or a read has shown that the process is gone, or hangs. */
    public function hasEnded(): bool
    {
        return $this->ended;
    }

    public function write(string $line): void
    {
        $written = Quietly::run(fn (): mixed => fwrite($this->pipes[0], "$line\n"));
        $this->ended = $this->ended || $written === false;
    }

    /**
     * Returns the next line, or null if the process has ended.
     *
     * @param float $wait seconds that the process may need because it waits for a node
     */
    public function read(float $wait = 0.0): ?string
    {
        $until = Clock::now() + $wait + self::ANSWER_TIME;
        while (!$this->ended && !$this->hasOutput(1)) { // a signal may interrupt the wait
            $this->ended = Clock::now() > $until;
        }
        $line = $this->ended ? '' : (string) fgets($this->pipes[1]);
        $this->ended = !str_ends_with($line, "\n");
        return $this->ended ? null : substr($line, 0, -1);
    }

    public function hasOutput(int $seconds = 0): bool
    {
        $ready = [$this->pipes[1]];
        $none = null;
        return Quietly::run(fn (): mixed => stream_select($ready, $none, $none, $seconds)) === 1;
    }

    /** @return list<string> the options with which PHP is set up as in this process */
    private static function options(): array
    {
        $file = php_ini_loaded_file();
        $options = $file === false ? (php_ini_scanned_files() === false ? ['-n'] : []) : ['-c', $file];
        foreach (self::SETTINGS as $name) {
            array_push($options, '-d', "$name=" . ini_get($name));
        }
        return [...$options, '-d', 'enable_dl=1', '-d', 'memory_limit=-1'];
    }

    /** Waits for the child that has forked the process. proc_close() would also close the pipes. */
    private function reap(): void
    {
        $until = Clock::now() + self::ANSWER_TIME;
        while (proc_get_status($this->process)['running'] && Clock::now() < $until) {
            Clock::sleep(0.001);
        }
    }
}
