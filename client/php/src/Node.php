<?php

declare(strict_types=1);

namespace Disqo;

use Closure;
use Redis;
use RedisException;
use WeakMap;

/** A node of the cluster, and the connection to it. */
final class Node
{
    /** Seconds until a node that does not know an option of GETJOB is asked again: it may have been upgraded. */
    private const ASK_AGAIN = 10.0;

    /** Seconds until the name of a worker's connection is checked again: phpredis reconnects without telling. */
    private const NAME_AGAIN = 1.0;

    /** How many times in a row the node did not answer. */
    public int $failures = 0;

    /** Do not use the node before this time, in seconds of Clock. */
    public float $notUntil = 0.0;

    /** When the node is asked for the other ones again, in seconds of Clock. 0: it failed or was never used. */
    public float $listAt = 0.0;

    /** @var array<string, float> options of GETJOB that are left out, and until when, in seconds of Clock */
    private array $unknown = [];

    private ?Redis $redis = null;

    /** The connection that no command uses: see setAside(). */
    private ?Redis $aside = null;

    /** @var WeakMap<Redis, float> when the name of a connection is checked again, in seconds of Clock */
    private readonly WeakMap $nameAt;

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
        $this->nameAt = new WeakMap();
    }

    /**
     * Runs a command. Its reply may take $limit seconds.
     *
     * @param list<string|int> $words
     */
    public function call(array $words, float $limit): mixed
    {
        return $this->run(fn (Redis $redis): mixed => $redis->rawCommand(...$words), $limit);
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
     * Runs a GETJOB. If its first option is WITHTRIES, it leaves out what an old node does not know: WITHKICKS in
     * version 0.3, and also WITHTRIES in 0.2.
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
                $named = preg_match("/^ERR syntax error: '(WITHTRIES|WITHKICKS)'/", $e->getMessage(), $option) === 1;
                if (!$named || isset($this->unknown[$option[1]])) {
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
        try {
            $this->call(['MULTI'], Client::ANSWER_TIME); // alone, as each reply in a pipeline has the time limit
            $this->run(function (Redis $redis) use ($commands): void {
                $pipeline = $redis->pipeline();
                foreach ($commands as $words) {
                    $pipeline->rawCommand(...$words);
                }
                $pipeline->exec();
            }, Client::ANSWER_TIME);
        } catch (DisqoException $e) {
            $this->redis = null; // it may be inside MULTI
            throw $e instanceof Unanswered ? new Unreachable('no connection', 0, $e->getPrevious()) : $e;
        }
        return $this->run(function (Redis $redis): mixed {
            $redis->setOption(Redis::OPT_MAX_RETRIES, 0); // a new connection would not know the batch
            try {
                return $redis->rawCommand('EXEC');
            } finally {
                $redis->setOption(Redis::OPT_MAX_RETRIES, 1);
            }
        }, $limit);
    }

    /** Lets no command use the current connection until the next call. They get the one that was set aside before. */
    public function setAside(): void
    {
        [$this->redis, $this->aside] = [$this->aside, $this->redis];
    }

    /** Names the connection, unless it has a name. Each reply may take $limit seconds. */
    private function name(float $limit): void
    {
        $this->redis ??= $this->open();
        if (Clock::now() < ($this->nameAt[$this->redis] ?? 0.0)) {
            return;
        }
        $this->nameAt[$this->redis] = Clock::now() + self::NAME_AGAIN;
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
        $this->redis ??= $this->open();
        $this->redis->setOption(Redis::OPT_READ_TIMEOUT, $limit);
        return $this->execute($this->redis, $command);
    }

    private function open(): Redis
    {
        $colon = (int) strrpos($this->address, ':');
        $host = trim(substr($this->address, 0, $colon), '[]');
        $port = (int) substr($this->address, $colon + 1);
        $context = $this->tls === null ? [] : ['stream' => $this->tls];
        $limit = $this->connectTimeout;
        $this->unknown = [];
        $redis = new Redis();
        try {
            @$redis->connect($this->tls === null ? $host : "tls://$host", $port, $limit, null, 0, $limit, $context);
        } catch (RedisException $e) {
            throw new Unreachable('no connection', 0, $e);
        }
        $redis->setOption(Redis::OPT_REPLY_LITERAL, true);
        $redis->setOption(Redis::OPT_MAX_RETRIES, 1); // reconnects before a command is sent, never after it
        if ($this->password !== null) {
            $this->execute($redis, fn (): bool => $redis->auth([$this->user ?? 'default', $this->password]));
        }
        return $redis;
    }

    /** @param Closure(Redis): mixed $command */
    private function execute(Redis $redis, Closure $command): mixed
    {
        $redis->clearLastError();
        try {
            $reply = @$command($redis); // a broken connection also raises notices, which frameworks throw
        } catch (RedisException $e) {
            if (trim($e->getMessage()) !== trim((string) $redis->getLastError())) { // it is not a reply of the broker
                $this->redis = null;
                throw new Unanswered('no reply, so it is not known whether the command was executed', 0, $e);
            }
        }
        $error = $redis->getLastError();
        if ($error === null) {
            return $reply;
        }
        if (str_starts_with($error, 'LEAVING ') || str_starts_with($error, 'LOADING ')) {
            throw new Unreachable($error); // another node may take the command
        }
        if (str_starts_with($error, 'ERR max number of clients')) {
            $this->redis = null; // the node closes the connection
        }
        throw new Refused($error);
    }
}
