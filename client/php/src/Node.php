<?php

declare(strict_types=1);

namespace Disqo;

use Closure;
use Redis;
use RedisException;
use Throwable;
use WeakMap;

/** A node of the cluster, and the connection to it. */
final class Node
{
    /** Seconds until a node that does not know an option of GETJOB is asked again: it may have been upgraded. */
    private const ASK_AGAIN = 60.0;

    /** phpredis has no special error for a timeout, so a failure after this share of the time limit counts as one. */
    private const TIMEOUT_SHARE = 0.9;

    /** The node that must answer at a discovered address; null at a configured one. */
    public ?string $expectedId = null;

    /** @var list<string> at a discovered address, the certificate may also be for one of their hosts */
    public array $configuredAddresses = [];

    /** The reply to the last greeting; null if the node has refused HELLO. */
    public mixed $hello = null;

    /** Whether the last attempt has timed out, and whether its connection broke before that. */
    public bool $timedOut = false;
    public bool $broke = false;

    /** How many times in a row the node did not answer, and how many of those were timeouts. */
    public int $failures = 0;
    public int $timeouts = 0;

    /** Do not use the node before this time, in seconds of Clock. */
    public float $notUntil = 0.0;

    /** When the node is asked for the other ones again, in seconds of Clock. 0: it failed or was never used. */
    public float $listAt = 0.0;

    /** @var array<string, float> options of GETJOB that are left out, and until when, in seconds of Clock */
    private array $unknown = [];

    private ?Redis $redis = null;

    /** The connection that no command uses: see setAside(). */
    private ?Redis $aside = null;

    /** @var WeakMap<Redis, true> the connections that name() has seen */
    private readonly WeakMap $named;

    /** The process that has opened the connections. */
    private int $owner = 0;

    /** @var list<Redis> connections of a parent process. Closing one would end the parent's TLS session */
    private static array $inherited = [];

    /**
     * @param ?array<string, mixed> $tls PHP's SSL context options; null: no TLS
     * @param ?string $name of a worker's connections; null: that of this process
     */
    public function __construct(
        public readonly string $address,
        private readonly ?string $user,
        private readonly ?string $password,
        private readonly ?array $tls,
        private readonly float $connectTimeout,
        private readonly ?string $name = null,
    ) {
        $this->named = new WeakMap();
    }

    public function __destruct()
    {
        $this->leaveInherited();
    }

    public function isAvoided(): bool
    {
        return $this->notUntil > Clock::now();
    }

    /** Makes sure that this process has a connection, and returns whether it is new. A step may take $limit seconds. */
    public function connect(float $limit): bool
    {
        $this->leaveInherited();
        $this->timedOut = $this->broke = false;
        if ($this->redis !== null) {
            return false;
        }
        $redis = $this->open(min($limit, $this->connectTimeout));
        try {
            $this->greet($redis, $limit);
        } catch (Unanswered $e) {
            throw new Unreachable('no connection', 0, $e->getPrevious());
        } catch (Refused $e) {
            throw $this->expectedId === null ? $e : new Unreachable($e->getMessage(), 0, $e);
        }
        $this->redis = $redis;
        $this->unknown = [];
        $this->listAt = Clock::now() + Nodes::LIST_AGAIN;
        return true;
    }

    /**
     * Runs a command. Its reply may take $limit seconds.
     *
     * @param list<string|int> $words
     */
    public function call(array $words, float $limit): mixed
    {
        try {
            return $this->run(fn (Redis $redis): mixed => $redis->rawCommand(...$words), $limit);
        } catch (Refused $e) { // version 0.4 does not know LOCAL, and covers one node without it
            $local = end($words) === 'LOCAL' && in_array($words[0], ['SHOW', 'QPEEK', 'JSCAN'], true);
            $unknown = preg_match('/^ERR (syntax error|wrong number of arguments)/', $e->getMessage()) === 1;
            return $local && $unknown ? $this->call(array_slice($words, 0, -1), $limit) : throw $e;
        }
    }

    /**
     * Like call(), but the connection gets the name of the worker first.
     *
     * @param list<string|int> $words
     */
    public function callAsWorker(array $words, float $limit): mixed
    {
        $this->name(min($limit, Client::ANSWER_TIME));
        return $this->call($words, $limit);
    }

    /**
     * Runs a GETJOB. If its first option is WITHTRIES, it leaves out what an old node does not know: LOCAL in
     * version 0.4, also WITHKICKS in 0.3, and also WITHTRIES in 0.2.
     *
     * @param list<string|int> $words
     */
    public function fetch(array $words, float $limit): mixed
    {
        $this->name(Client::ANSWER_TIME);
        if (($words[1] ?? null) !== 'WITHTRIES') {
            return $this->call($words, $limit);
        }
        $this->unknown = array_filter($this->unknown, fn (float $until): bool => Clock::now() < $until);
        $queues = array_splice($words, (int) array_search('FROM', $words, true));
        while (true) {
            try {
                return $this->call([...array_diff($words, array_keys($this->unknown)), ...$queues], $limit);
            } catch (Refused $e) {
                $named = preg_match("/^ERR syntax error: '(WITHTRIES|WITHKICKS|LOCAL)'/", $e->getMessage(), $option);
                if ($named !== 1 || isset($this->unknown[$option[1]])) {
                    throw $e;
                }
                $this->unknown[$option[1]] = Clock::now() + self::ASK_AGAIN;
            }
        }
    }

    /**
     * Runs several commands in one batch, and returns their replies. The node gets all of them before it is told to
     * execute any. So if the connection was lost meanwhile, the error is Unreachable, not Unanswered.
     *
     * @param list<list<string|int>> $commands
     * @return list<mixed>
     */
    public function batch(array $commands, float $limit): array
    {
        if (count($commands) === 1) { // this saves a round trip
            $this->probe();
            return [$this->call($commands[0], $limit)];
        }
        try {
            $this->call(['MULTI'], Client::ANSWER_TIME); // alone, as each reply in a pipeline has the time limit
            $this->run(function (Redis $redis) use ($commands): void {
                $pipeline = $redis->pipeline();
                foreach ($commands as $words) {
                    $pipeline->rawCommand(...$words);
                }
                $pipeline->exec();
            }, Client::ANSWER_TIME);
        } catch (Throwable $e) {
            $this->redis = null; // it may be inside MULTI
            throw $e instanceof Unanswered ? new Unreachable('no connection', 0, $e->getPrevious()) : $e;
        }
        return $this->call(['EXEC'], $limit);
    }

    /** Lets no command use the current connection until the next call. They get the one that was set aside before. */
    public function setAside(): void
    {
        [$this->redis, $this->aside] = [$this->aside, $this->redis];
    }

    /** Throws Unreachable if the connection has broken, or the node has frozen, since the last command. */
    private function probe(): void
    {
        try {
            $this->call(['PING'], Client::ANSWER_TIME);
        } catch (Unanswered $e) {
            throw new Unreachable('no connection', 0, $e->getPrevious());
        } catch (Refused) {
            return; // that is an answer too
        }
    }

    /** Names the connection, unless it has a name. Each reply may take $limit seconds. */
    private function name(float $limit): void
    {
        $this->connect($this->connectTimeout);
        if (isset($this->named[$this->redis])) {
            return;
        }
        $this->named[$this->redis] = true;
        try {
            if (!is_string($this->call(['CLIENT', 'GETNAME'], $limit))) {
                $this->call(['CLIENT', 'SETNAME', $this->name ?? ProcessName::get()], $limit);
            }
        } catch (Refused) {
            return; // CLIENT may be disabled, and a worker needs no name to work
        }
    }

    /** @param Closure(Redis): mixed $command */
    private function run(Closure $command, float $limit): mixed
    {
        $this->connect($this->connectTimeout);
        return $this->execute($this->redis, $command, $limit);
    }

    private function leaveInherited(): void
    {
        if ($this->owner !== getmypid()) {
            array_push(self::$inherited, ...array_filter([$this->redis, $this->aside]));
            $this->redis = $this->aside = null;
            $this->owner = getmypid();
        }
    }

    /** PHP checks a certificate against one name, so each acceptable name takes a connection of its own. */
    private function open(float $limit): Redis
    {
        $host = ($this->tls === null ? '' : 'tls://') . self::host($this->address);
        $port = (int) substr((string) strrchr($this->address, ':'), 1);
        foreach ($this->contexts() as $context) {
            $redis = new Redis();
            $start = Clock::now();
            try {
                if (Quietly::run(fn (): bool => $redis->connect($host, $port, $limit, null, 0, 0, $context), $why)) {
                    $redis->setOption(Redis::OPT_REPLY_LITERAL, true);
                    $redis->setOption(Redis::OPT_MAX_RETRIES, 0); // a hidden reconnect would skip the greeting
                    return $redis;
                }
            } catch (RedisException $e) {
                $why ??= $e->getMessage();
            }
            $this->timedOut = Clock::now() - $start >= $limit * self::TIMEOUT_SHARE;
            if ($this->timedOut) {
                break;
            }
        }
        throw new Unreachable('no connection', 0, new RedisException($why ?? 'the TLS handshake failed'));
    }

    /** @return non-empty-array<array<string, mixed>> the contexts of phpredis with which to try connecting */
    private function contexts(): array
    {
        if ($this->tls === null) {
            return [[]];
        }
        $names = isset($this->tls['peer_name'])
            ? [$this->tls['peer_name']]
            : array_unique(array_map(self::host(...), [...$this->configuredAddresses, $this->address]));
        return array_map(fn (string $name): array => ['stream' => ['peer_name' => $name] + $this->tls], $names);
    }

    private static function host(string $address): string
    {
        return trim(substr($address, 0, (int) strrpos($address, ':')), '[]');
    }

    /** Logs in, and checks that the right node answers. A frozen node still accepts connections. */
    private function greet(Redis $redis, float $limit): void
    {
        if ($this->password !== null) {
            $logIn = fn (): mixed => $redis->rawCommand('AUTH', $this->user ?? 'default', $this->password);
            $this->execute($redis, $logIn, $limit);
        }
        try {
            $this->hello = $this->execute($redis, fn (): mixed => $redis->rawCommand('HELLO'), $limit);
        } catch (Refused $e) {
            if (Remedy::for($e) === Remedy::OtherNode || $e->class() === 'DENIED') {
                throw $e;
            }
            $this->hello = null; // it may be disabled
        }
        if ($this->expectedId !== null && ($this->hello[1] ?? null) !== $this->expectedId) {
            throw new Unreachable("node $this->expectedId is not at this address; behind a tunnel, turn discover off");
        }
    }

    /** @param Closure(Redis): mixed $command */
    private function execute(Redis $redis, Closure $command, float $limit): mixed
    {
        $start = Clock::now();
        $current = $this->redis;
        $this->redis = null; // so an exception, also one from a signal handler, leaves no unread reply behind
        $redis->setOption(Redis::OPT_READ_TIMEOUT, $limit);
        $redis->clearLastError();
        try {
            $reply = Quietly::run(fn (): mixed => $command($redis), $warning);
            if ($warning !== null && !$reply && $redis->getLastError() === null) {
                throw new RedisException($warning); // after a failed write, phpredis only returns false
            }
        } catch (RedisException $e) {
            if (trim($e->getMessage()) !== trim((string) $redis->getLastError())) { // it is not a reply of the broker
                $this->timedOut = Clock::now() - $start >= $limit * self::TIMEOUT_SHARE;
                $this->broke = !$this->timedOut;
                throw new Unanswered('no reply, so it is not known whether the command was executed', 0, $e);
            }
        }
        $error = $redis->getLastError();
        $refused = $error === null ? null : new Refused($error);
        if ($refused !== null && Remedy::for($refused) === Remedy::OtherNode) {
            // The connection is closed, so that a load balancer can choose another node.
            throw $refused->class() === 'ERR' ? $refused : new Unreachable($error);
        }
        $this->redis = $current;
        return $refused === null ? $reply : throw $refused;
    }
}
