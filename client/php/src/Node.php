<?php

declare(strict_types=1);

namespace Disqo;

use Closure;

/**
 * A node of the cluster, and the connection to it.
 *
 * @internal
 */
final class Node
{
    /** PHP has no special error for a timeout in connecting, so a failure after this share of the limit is one. */
    private const TIMEOUT_SHARE = 0.9;

    /** For so many seconds after a reply, ADDJOB needs no PING to see that the node is not frozen. */
    private const JUST_ANSWERED = 0.05;

    /** Seconds until a client that is sent away gives up another connection for that reason. */
    private const START_OVER_AGAIN = 5.0;

    /** The node that must answer at a discovered address; null at a configured one. */
    public ?string $expectedId = null;

    /** @var list<string> at a discovered address, the certificate may also be for one of their hosts */
    public array $configuredAddresses = [];

    /** The reply to the last greeting; null if the node has refused HELLO. */
    public mixed $hello = null;

    /** Whether the last attempt has timed out, and whether its connection broke before that. */
    public bool $timedOut = false;
    public bool $broke = false;

    /** Whether the last attempt was an ADDJOB at a node that stops. */
    public bool $stops = false;

    /** Whether the last attempt got LEAVING or LOADING on a connection that stays open. */
    public bool $sentAway = false;

    /** Whether the last attempt was left out, because it is not yet time to connect again. */
    public bool $paused = false;

    /** Whether the node has answered, and not failed since. */
    public bool $works = false;

    /** Whether it has ever answered. Then a timeout does not mean that its address is out of reach. */
    public bool $hasAnswered = false;

    /** How many times in a row the node did not answer. */
    public int $failures = 0;

    /** Do not use the node before this time, in seconds of Clock. */
    public float $notUntil = 0.0;

    /** When the node is asked for the other ones again, in seconds of Clock. 0: it failed or was never used. */
    public float $listAt = 0.0;

    private ?Attempts $attempts = null;
    private float $startedOver = -INF;
    private ?Connection $connection = null;

    /** The connection that no command uses: see setAside(). */
    private ?Connection $aside = null;

    /** The process that has opened the connections. */
    private int $owner = 0;

    /** @var list<Connection> connections of a parent process. Closing one would end the parent's TLS session */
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
        private readonly ?string $name,
        private readonly Riders $riders,
    ) {
    }

    public function __destruct()
    {
        $this->leaveInherited();
    }

    public function isAvoided(): bool
    {
        return $this->notUntil > Clock::now();
    }

    /** Whether it is a discovered address that is not known to work. */
    public function needsTrial(): bool
    {
        return $this->expectedId !== null && !$this->works;
    }

    /** Ends the connection that commands use, unless they still need it because another node refuses them. */
    public function disconnectIfUnused(): void
    {
        if ($this->connection?->idleTime() > Nodes::LIST_AGAIN) {
            $this->leaveInherited();
            $this->connection = null;
        }
    }

    /** Ends the connection, so that a load balancer can choose another node. Returns false if it has just done so. */
    public function startOver(): bool
    {
        if (Clock::now() < $this->startedOver + self::START_OVER_AGAIN) {
            return false;
        }
        $this->startedOver = Clock::now();
        $this->connection = null;
        return true;
    }

    /** Programs share them only if they have the same settings, so a wrong password of one keeps no other out. */
    public function attempts(): Attempts
    {
        $tls = $this->tls === null ? null : array_filter($this->tls, 'is_scalar');
        $settings = [$this->address, $this->user, $this->password, $tls, $this->expectedId === null];
        return $this->attempts ??= new Attempts(new Mark(serialize($settings)));
    }

    /** Ends the connection that is set aside. */
    public function disconnectAside(): void
    {
        $this->leaveInherited();
        $this->aside = null;
    }

    /**
     * Makes sure that this process has a connection, and returns whether it is new. A step may take $limit seconds.
     *
     * @param bool $patient whether the call has no other address, so that it waits for the next attempt if that is near
     */
    public function connect(float $limit, bool $patient = false): bool
    {
        $this->leaveInherited();
        $this->broke = $this->stops = $this->sentAway = $this->paused = false;
        if ($this->connection !== null && $this->connection->idleTime() > Connection::SILENCE_MAX) {
            $this->dropIfDead(min($limit, $this->connectTimeout));
        }
        if ($this->connection === null) {
            $this->awaitTurn($patient ? $limit : 0.0);
        }
        $this->timedOut = false;
        if ($this->connection !== null) {
            return false;
        }
        $this->attempts()->make(fn () => $this->establish($limit), $this->connectTimeout + $limit);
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
        return $this->run(fn (Connection $connection): mixed =>
            $this->send($connection, [$words], $limit) ?? $connection->receive($limit));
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
     * Runs a GETJOB.
     *
     * @param list<string|int> $words
     * @param ?string $done the id of a job that the same write acknowledges first. It is set to null if that succeeds
     * @param ?string $result that of the job $done
     */
    public function fetch(array $words, float $limit, ?string &$done, ?string $result): mixed
    {
        $this->name(Client::ANSWER_TIME);
        $report = ['ACKJOB', $done, ...($result === null ? [] : ['RESULT', $result])];
        return $this->run(function (Connection $connection) use ($words, $limit, $report, &$done): mixed {
            $stopped = $this->send($connection, $done === null ? [$words] : [$report, $words], $limit);
            if ($stopped !== null) {
                return $stopped;
            }
            if ($done !== null && is_int($connection->receive($limit))) {
                $done = null;
            }
            return $connection->await($limit);
        });
    }

    /**
     * Runs several commands in one batch, and returns their replies. If the connection was lost before they were
     * sent, the error is Unreachable, not Unanswered. If only some are refused, their errors are among the replies.
     *
     * @param list<list<string|int>> $commands
     * @return list<mixed>
     */
    public function batch(array $commands, float $limit): array
    {
        try {
            $this->probe();
        } catch (Unanswered $e) {
            throw new Unreachable('no connection', 0, $e->getPrevious());
        }
        try {
            return count($commands) === 1 ? [$this->call($commands[0], $limit)] : $this->transact($commands, $limit);
        } catch (Unreachable $e) {
            $this->stops = $this->broke;
            $this->broke = false;
            throw $e;
        }
    }

    /** Lets no command use the current connection until the next call. They get the one that was set aside before. */
    public function setAside(): void
    {
        [$this->connection, $this->aside] = [$this->aside, $this->connection];
    }

    /** Keeps the connection that is set aside from being idle. */
    public function keepAsideAlive(): void
    {
        $this->leaveInherited();
        try {
            $this->aside?->keepAlive($this->connectTimeout);
        } catch (Unanswered) {
            $this->aside = null;
        }
    }

    /**
     * @param list<list<string|int>> $commands
     * @return list<mixed>
     */
    private function transact(array $commands, float $limit): array
    {
        $transaction = new Transaction($commands);
        return $this->run(fn (Connection $connection): mixed =>
            $this->send($connection, $transaction->commands(), $limit) ?? $transaction->receive($connection, $limit));
    }

    /**
     * Sends commands in one write, behind the riders. The next reply is that of the first command.
     *
     * @param list<list<string|int>> $commands
     * @return ?Refused the error of a node that has stopped, and has run none of them
     */
    private function send(Connection $connection, array $commands, float $limit): ?Refused
    {
        $riders = $this->riders->waiting();
        $connection->send([...$riders, ...$commands], $limit);
        return $this->riders->receive($connection, $riders, $limit);
    }

    /** Throws if the connection has broken, or the node has frozen, since the last command. */
    private function probe(): void
    {
        $this->connect($this->connectTimeout);
        if ($this->connection->idleTime() < self::JUST_ANSWERED && $this->connection->isQuiet()) {
            return;
        }
        try {
            $this->call(['PING'], Client::ANSWER_TIME);
        } catch (Refused) {
            return; // that is an answer too
        }
    }

    /** A load balancer may have dropped the connection without a word. That is no failure of the node. */
    private function dropIfDead(float $limit): void
    {
        $connection = $this->connection;
        $this->connection = null;
        if ($connection->isStale()) {
            return;
        }
        try {
            $connection->send([['PING']], $limit);
            $this->connection = self::isLast($connection->receive($limit)) ? null : $connection;
        } catch (Unanswered) {
            return;
        }
    }

    /** Names the connection, unless it has a name. Each reply may take $limit seconds. */
    private function name(float $limit): void
    {
        $this->connect($this->connectTimeout);
        if ($this->connection->named) {
            return;
        }
        $this->connection->named = true;
        try {
            if (!is_string($this->call(['CLIENT', 'GETNAME'], $limit))) {
                $this->call(['CLIENT', 'SETNAME', $this->name ?? ProcessName::get()], $limit);
            }
        } catch (Refused) {
            return; // CLIENT may be disabled, and a worker needs no name to work
        }
    }

    private function leaveInherited(): void
    {
        if ($this->owner !== getmypid()) {
            array_push(self::$inherited, ...array_filter([$this->connection, $this->aside]));
            $this->connection = $this->aside = null;
            $this->owner = getmypid();
        }
    }

    /** Throws the last error unless an attempt may begin. */
    private function awaitTurn(float $patience): void
    {
        $error = $this->attempts()->awaitTurn($patience);
        if ($error !== null) {
            $this->paused = true;
            throw $error;
        }
    }

    private function establish(float $limit): void
    {
        $connection = $this->open(min($limit, $this->connectTimeout));
        try {
            $this->talk($connection, fn (): ?Refused => $this->greet($connection, $limit));
        } catch (DisqoException $e) {
            $this->connection = null;
            throw match (true) {
                $e instanceof Unanswered => new Unreachable('no connection', 0, $e->getPrevious()),
                $e instanceof Refused && $this->expectedId !== null => new Unreachable($e->getMessage(), 0, $e),
                default => $e,
            };
        }
    }

    /** PHP checks a certificate against one name, so each acceptable name takes a connection of its own. */
    private function open(float $limit): Connection
    {
        $url = Address::url($this->address, $this->tls !== null);
        foreach ($this->contexts() as $context) {
            $start = Clock::now();
            try {
                return Connection::open($url, $context, $limit);
            } catch (Unreachable $e) {
                $this->timedOut = Clock::now() - $start >= $limit * self::TIMEOUT_SHARE;
                if (stripos($e->getPrevious()->getMessage(), 'peer certificate') === false) {
                    break;
                }
            }
        }
        throw $e;
    }

    /** @return non-empty-array<array<string, mixed>> the SSL context options with which to try connecting */
    private function contexts(): array
    {
        if ($this->tls === null) {
            return [[]];
        }
        $names = isset($this->tls['peer_name'])
            ? [$this->tls['peer_name']]
            : array_unique(array_map(Address::host(...), [...$this->configuredAddresses, $this->address]));
        return array_map(fn (string $name): array => ['peer_name' => $name] + $this->tls, $names);
    }

    /**
     * Logs in, and checks that the right node answers. A frozen node still accepts connections. CLIENT CAPA asks a
     * node to say LEAVING before it closes the connection. At a discovered address, the riders wait until the
     * node is known to be the right one.
     *
     * @return ?Refused why the node cannot be used
     */
    private function greet(Connection $connection, float $limit): ?Refused
    {
        $isAnonymous = $this->user === null && $this->password === null;
        $logIn = $isAnonymous ? [] : [['AUTH', $this->user ?? 'default', $this->password ?? '']];
        $riders = $this->expectedId === null ? $this->riders->waiting() : [];
        $connection->send([...$logIn, ['HELLO'], ['CLIENT', 'CAPA', 'leaving'], ...$riders], $limit);
        $reply = $logIn === [] ? null : $connection->receive($limit);
        if ($reply instanceof Refused) {
            return $reply;
        }
        $reply = $connection->receive($limit);
        $isDenied = $reply instanceof Refused && $reply->class() === 'DENIED';
        if ($isDenied || self::sendsAway($reply)) {
            return $reply;
        }
        $this->hello = $reply instanceof Refused ? null : $reply; // it may be disabled
        if ($this->expectedId !== null && ($this->hello[1] ?? null) !== $this->expectedId) {
            throw new Unreachable("node $this->expectedId is not at this address; behind a tunnel, turn discover off");
        }
        $reply = $connection->receive($limit);
        return self::sendsAway($reply) ? $reply : $this->riders->receive($connection, $riders, $limit);
    }

    /** @param Closure(Connection): mixed $exchange */
    private function run(Closure $exchange): mixed
    {
        if ($this->connection === null || $this->owner !== getmypid()) {
            $this->connect($this->connectTimeout);
        }
        return $this->talk($this->connection, $exchange);
    }

    /**
     * Returns a reply, or throws the error that it is. Afterwards the connection is the current one, if it is usable.
     *
     * @param Closure(Connection): mixed $exchange writes commands, and returns the reply that counts
     */
    private function talk(Connection $connection, Closure $exchange): mixed
    {
        $this->connection = null; // so an exception, also one from a signal handler, leaves no unread reply behind
        try {
            $reply = $exchange($connection);
        } catch (Unanswered $e) {
            $this->timedOut = $connection->timedOut;
            $this->broke = !$connection->timedOut;
            $connection->close();
            throw $e;
        }
        if (self::isLast($reply)) {
            $connection->close();
            $this->broke = $reply->class() === 'LEAVING';
            throw $reply->class() === 'ERR' ? $reply : new Unreachable($reply->getMessage());
        }
        $this->connection = $connection;
        if (self::sendsAway($reply)) {
            $this->sentAway = true;
            throw new Unreachable($reply->getMessage());
        }
        return $reply instanceof Refused ? throw $reply : $reply;
    }

    private static function isLast(mixed $reply): bool
    {
        return $reply instanceof Refused && $reply->endsConnection();
    }

    private static function sendsAway(mixed $reply): bool
    {
        return $reply instanceof Refused && Remedy::for($reply) === Remedy::OtherNode;
    }
}
