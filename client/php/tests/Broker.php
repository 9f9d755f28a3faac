<?php

declare(strict_types=1);

namespace Disqo\Tests;

use Redis;
use RedisException;
use RuntimeException;

/** A broker on the loopback address. It keeps its jobs on disk, so it can be restarted. */
final class Broker
{
    public readonly string $address;
    public readonly string $folder;
    private readonly int $port;
    private ?Process $process = null;

    /** @var list<string> */
    private array $tlsFlags = [];

    public function __construct(private readonly string $cluster)
    {
        $this->port = self::freePort();
        $this->address = "127.0.0.1:$this->port";
        $this->folder = sys_get_temp_dir() . '/disqo-php-' . bin2hex(random_bytes(6));
        mkdir($this->folder);
        $this->start();
    }

    public function __destruct()
    {
        $this->stop();
        array_map('unlink', array_filter(glob("$this->folder/{,*/}*", GLOB_BRACE), 'is_file'));
        array_map('rmdir', glob("$this->folder/*"));
        rmdir($this->folder);
    }

    /** @return list<self> the nodes of a new cluster */
    public static function cluster(int $size): array
    {
        $name = 'php-' . bin2hex(random_bytes(4));
        $nodes = array_map(fn (): self => new self($name), range(1, $size));
        self::join(...$nodes);
        return $nodes;
    }

    /** Forms a cluster, and waits until it is ready. */
    public static function join(self ...$nodes): void
    {
        $program = preg_replace('~[^/]*$~', 'joincluster', getenv('DISQO') ?: 'disqo', 1);
        $command = [$program, ...array_column($nodes, 'address')];
        if (proc_close(proc_open($command, [], $pipes)) !== 0) {
            throw new RuntimeException('the nodes have not formed a cluster');
        }
    }

    public function start(): void
    {
        $command = [
            getenv('DISQO') ?: 'disqo', '--port', "$this->port", '--bind', '127.0.0.1', '--dir', $this->folder,
            '--cluster-name', $this->cluster, '--procs', '4', ...$this->tlsFlags,
        ];
        $this->process = new Process($command, "$this->folder/log");
        Check::until("the broker answers, see $this->folder/log", function (): bool {
            try {
                return $this->do('PING') === 'PONG';
            } catch (RedisException) {
                return false;
            }
        });
    }

    /** Restarts the broker so that it accepts only TLS. joincluster cannot use that, so join the nodes first. */
    public function secure(string $certificate, string $key): void
    {
        $this->stop();
        $this->tlsFlags = ['--tls-port', "$this->port", '--tls-cert-file', $certificate, '--tls-key-file', $key];
        $this->start();
    }

    public function stop(): void
    {
        $this->process?->end(SIGTERM);
    }

    public function kill(): void
    {
        $this->process->end(SIGKILL);
    }

    /** Stops the process as a debugger does, until resume(). */
    public function freeze(): void
    {
        $this->process->signal(SIGSTOP);
        $status = "/proc/{$this->process->id()}/status";
        Check::until('the broker is frozen', fn (): bool => str_contains(file_get_contents($status), "\tT (stopped)"));
    }

    public function resume(): void
    {
        $this->process->signal(SIGCONT);
    }

    /** Kills the broker in some seconds. Keep the result until then. */
    public function killAfter(float $seconds): Process
    {
        return new Process(['sh', '-c', "sleep $seconds; kill -9 {$this->process->id()}"], "$this->folder/killer");
    }

    public function do(string|int|float ...$words): mixed
    {
        $redis = new Redis();
        $context = $this->tlsFlags === [] ? [] : ['stream' => ['verify_peer' => false]];
        @$redis->connect(($context === [] ? '' : 'tls://') . '127.0.0.1', $this->port, 30, null, 0, 0, $context);
        $redis->setOption(Redis::OPT_REPLY_LITERAL, true);
        return $redis->rawCommand(...$words);
    }

    /** Returns how often the node has run a command. */
    public function calls(string $command): int
    {
        return preg_match("/cmdstat_$command:calls=(\\d+)/", $this->do('INFO', 'all'), $found) ? (int) $found[1] : 0;
    }

    /** Returns a field of SHOW FULL, or null if this node has no copy of the job. */
    public function show(string $id, string $field): mixed
    {
        return array_column(array_chunk($this->do('SHOW', $id, 'FULL', 'LOCAL') ?: [], 2), 1, 0)[$field] ?? null;
    }

    /**
     * Returns a port that is free, as is the one of the bus, 10000 above it. Linux takes neither for the local end
     * of a connection, and the tests of Python and Ruby have others. No port is used twice, because clients of
     * earlier tests may still try it. Test processes that run at the same time have different slots, and so
     * different ports.
     */
    private static function freePort(): int
    {
        static $next = null;
        $next ??= random_int(0, 1299);
        // The bus ports stay below the Sentinel ports of Docker Compose.
        $ports = range(15_000 + (int) getenv('DISQO_SLOT'), 16_299, (int) getenv('DISQO_SLOTS') ?: 1);
        do {
            $port = $ports[$next++ % count($ports)];
            $client = @stream_socket_server("tcp://127.0.0.1:$port");
            $bus = @stream_socket_server('tcp://127.0.0.1:' . ($port + 10_000));
        } while (!$client || !$bus);
        return $port;
    }
}
