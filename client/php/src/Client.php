<?php

declare(strict_types=1);

namespace Disqo;

use Closure;
use InvalidArgumentException;
use Psr\Log\LoggerInterface;
use SensitiveParameter;

/**
 * Speaks to the nodes of a cluster. It connects when it is first used. Later it also uses the nodes that are not in
 * $nodes.
 */
final class Client
{
    /**
     * Seconds for a reply, after what the broker may wait.
     *
     * @internal
     */
    public const ANSWER_TIME = 5.0;

    /**
     * The TTL of a job if the producer gives none, in seconds.
     *
     * @internal
     */
    public const USUAL_TTL = 86400;

    /**
     * The longest TTL, in seconds: 136 years.
     *
     * @internal
     */
    public const LONGEST_TTL = 4294967295;

    /** The longest wait of one WAITJOB, in seconds. A node that hangs is noticed only after it. */
    private const WAIT_TIME = 5.0;

    /** How often cancelKey() looks for a job that is replaced before it can be cancelled. */
    private const LOOKUPS_MAX = 10;

    private readonly ?string $password;
    private readonly ?string $user;
    private readonly ?string $name;

    /** @var ?array<string, mixed> */
    private readonly ?array $tls;

    private readonly Nodes $nodes;
    private readonly Failover $failover;
    private readonly Log $log;
    private readonly Settings $queueSettings;

    /**
     * An empty string counts as not set, also in $nodes and $tls.
     *
     * @param list<string> $nodes host:port of one node or more
     * @param ?array<string, mixed> $tls PHP's SSL context options, [] for the usual ones; null: no TLS
     * @param float $connectTimeout in seconds
     * @param ?LoggerInterface $log gets a line for each node that is lost; null: PHP's error log
     * @param ?string $name of a worker's connections, without blanks; null: host:pid:script
     * @param bool $discover whether the cluster's other nodes are used while those in $nodes fail
     * @param array<string, string> $discovered internal, from settings(): the ids of those $nodes that were discovered
     * @param bool $spread whether a random node is preferred to those in $nodes, so that many clients use all nodes
     * @param ?string $seed internal, from settings(): with $spread, clients with the same seed prefer the same node
     */
    public function __construct(
        array $nodes = [Address::USUAL],
        ?string $password = null,
        ?string $user = null,
        ?array $tls = null,
        private readonly float $connectTimeout = 1.0,
        ?LoggerInterface $log = null,
        ?string $name = null,
        private readonly bool $discover = true,
        array $discovered = [],
        bool $spread = false,
        ?string $seed = null,
    ) {
        if ($nodes === []) {
            throw new InvalidArgumentException('disqo: a client needs the address of a node');
        }
        $nodes = array_values(array_diff(array_map('trim', array_map('strval', $nodes)), [''])) ?: [Address::USUAL];
        if (array_filter($nodes, Url::matches(...)) !== []) {
            throw new InvalidArgumentException('disqo: a node is host:port: give a URL to Client::fromUrl()');
        }
        $this->user = $user = self::unlessEmpty($user);
        $this->password = $password = $user === null ? self::unlessEmpty($password) : $password; // a user may have none
        $this->name = $name = self::unlessEmpty($name);
        $this->tls = $tls = $tls === null ? null : array_filter($tls, fn (mixed $v): bool => $v !== '' && $v !== null);
        $this->log = new Log($log);
        $riders = new Riders();
        // It is static, because a cycle would keep the connections of a dropped client open.
        $create = static fn (string $at): Node =>
            new Node($at, $user, $password, $tls, $connectTimeout, $name, $riders);
        $given = array_values(array_diff($nodes, array_keys($discovered)));
        $this->nodes = new Nodes($given, $create, $discover, $spread ? new Spread(self::unlessEmpty($seed)) : null);
        $this->nodes->update($nodes, $discovered);
        $this->failover = new Failover($this->nodes, $this->log, $connectTimeout, $riders);
        $this->queueSettings = new Settings($this->failover, $riders);
    }

    /**
     * Returns a client for the broker's URL: disqos://user:password@a:7711,b:7711?spread=true.
     *
     * @param mixed ...$options named arguments of the constructor. They override the URL, unless they are null or empty
     */
    public static function fromUrl(#[SensitiveParameter] string $url, #[SensitiveParameter] mixed ...$options): self
    {
        if (array_key_exists(0, $options)) {
            throw new InvalidArgumentException('disqo: give the options by name, as in password: $secret');
        }
        return new self(...(new Url(trim($url) === '' ? Address::USUAL : $url))->arguments($options));
    }

    /**
     * Returns a client for the URL in DISQO_URL, or for 127.0.0.1:7711. Loaders of .env files often set only $_ENV.
     *
     * @param mixed ...$options as in fromUrl()
     */
    public static function fromEnv(#[SensitiveParameter] mixed ...$options): self
    {
        return self::fromUrl(getenv('DISQO_URL') ?: $_ENV['DISQO_URL'] ?? $_SERVER['DISQO_URL'] ?? '', ...$options);
    }

    /**
     * Returns the arguments for another client like this one, without the logger.
     *
     * @internal
     * @return array<string, mixed>
     */
    public function settings(): array
    {
        return [
            'nodes' => $this->nodes->addresses(),
            'password' => $this->password,
            'user' => $this->user,
            'tls' => $this->tls,
            'connectTimeout' => $this->connectTimeout,
            'name' => $this->name,
            'discover' => $this->discover,
            'discovered' => $this->nodes->discovered(),
        ] + ($this->spreads() ? ['spread' => true, 'seed' => $this->nodes->spread->seed()] : []);
    }

    /**
     * Whether the client has the option spread.
     *
     * @internal
     */
    public function spreads(): bool
    {
        return $this->nodes->spread !== null;
    }

    /**
     * Takes over the nodes that another client like this one has discovered.
     *
     * @internal
     * @param array<string, string> $discovered from its settings()
     */
    public function adopt(array $discovered): void
    {
        $this->nodes->update(array_keys($discovered), $discovered);
    }

    /**
     * Returns what QSET has set for a queue, by the names of QGET. It may be five seconds old.
     *
     * @internal
     * @return array<string, mixed>
     */
    public function queueSettings(string $queue): array
    {
        return $this->queueSettings->of($queue);
    }

    /**
     * Like queueSettings(), for the options of a new job. They may be a minute old, and the add refreshes them.
     *
     * @internal
     * @return array<string, mixed>
     */
    public function settingsForAdd(string $queue): array
    {
        return $this->queueSettings->forAdd($queue);
    }

    /**
     * Whether the broker is known to be a single node. It is not before the first command.
     *
     * @internal
     */
    public function isSingleNode(): bool
    {
        return $this->nodes->alone;
    }

    /**
     * Adds a job and returns its id. The options are those of ADDJOB: see addMany().
     */
    public function add(
        string $queue,
        string $body,
        int|float|null $delay = null,
        int|float|null $retry = null,
        int|float|null $ttl = null,
        ?int $priority = null,
        ?int $maxTries = null,
        ?array $backoff = null,
        ?int $maxLen = null,
        ?int $replicate = null,
        ?int $sync = null,
        bool $async = false,
        int|float $timeout = 5,
        bool $repeat = false,
        ?string $unique = null,
        int|float|null $uniqueFor = null,
        int|float|null $keep = null,
        ?string $group = null,
        bool $followUp = false,
        bool $replace = false,
        int|float|null $maxDelay = null,
    ): string {
        $options = array_slice(func_get_args(), 2);
        return $this->addMany($queue, [$body], ...$options)[0];
    }

    /**
     * Adds several jobs in one batch, and returns their ids. Times are in seconds, rounded up.
     *
     * It throws Refused if the broker refuses a job; the other ones may have been added. It throws Unanswered if the
     * reply was lost; then all may have been added.
     *
     * @param list<string> $bodies
     * @param int|float|null $delay queue the jobs after this time
     * @param int|float|null $retry how long a worker may be silent before another one gets the job; 0: no other one
     *     gets it
     * @param int|float|null $ttl how long a job exists, even if nobody has done it. It includes the delay.
     *     The default is the delay, plus the TTL of the queue (QSET) or a day
     * @param ?int $priority 0 for the most urgent jobs; the default is 1024
     * @param ?int $maxTries after how many failures a job is dead; the default is never
     * @param ?array{int, int} $backoff the pause after the first failure, which doubles each time, and the longest one
     * @param ?int $maxLen refuse a job if the queue has so many
     * @param ?int $replicate how many nodes hold a job
     * @param ?int $sync how many nodes must hold a job before the broker answers
     * @param bool $async answer before other nodes hold a job
     * @param int|float $timeout how long the broker tries to get the copies
     * @param bool $repeat try another node if the reply is lost, so jobs may be added twice
     * @param ?string $unique a key: if the queue has a job with it, add nothing and return the id of that job. If the
     *     reply is lost, another node is asked
     * @param int|float|null $uniqueFor how long the key stays taken, even if the job is done by then. Without it, a
     *     repeated add can run a job twice
     * @param int|float|null $keep how long the broker keeps a job after its end, with its outcome, for wait()
     * @param ?string $group a key of 1 to 512 bytes, for example of a customer. QSET says whether the groups of a queue
     *     take turns, keep their order, or have limits
     * @param bool $followUp the jobs continue work that was accepted earlier, so no quota refuses them
     * @param bool $replace add the job in place of the one that has the key $unique, and return a new id. If the reply
     *     is lost, another node is asked only with $repeat, because that could displace a later job
     * @param int|float|null $maxDelay with $replace: the job is due at most so long after the first of the jobs that
     *     it replaces was added
     * @return list<string>
     */
    public function addMany(
        string $queue,
        array $bodies,
        int|float|null $delay = null,
        int|float|null $retry = null,
        int|float|null $ttl = null,
        ?int $priority = null,
        ?int $maxTries = null,
        ?array $backoff = null,
        ?int $maxLen = null,
        ?int $replicate = null,
        ?int $sync = null,
        bool $async = false,
        int|float $timeout = 5,
        bool $repeat = false,
        ?string $unique = null,
        int|float|null $uniqueFor = null,
        int|float|null $keep = null,
        ?string $group = null,
        bool $followUp = false,
        bool $replace = false,
        int|float|null $maxDelay = null,
    ): array {
        $unique = self::unlessEmpty($unique);
        $group = self::unlessEmpty($group);
        $conflict = match (true) {
            !$replace => $maxDelay === null ? null : 'maxDelay needs replace: true',
            $unique === null => 'replace needs a key: unique',
            $uniqueFor !== null => 'replace does not go with uniqueFor',
            $async => 'replace does not go with async',
            $retry !== null && $retry <= 0 => 'replace does not go with retry: 0',
            default => null,
        };
        if ($conflict !== null) {
            throw new InvalidArgumentException($conflict);
        }
        if ($ttl === null && $delay > 0) {
            $ttl = min($delay + ($this->settingsForAdd($queue)['ttl'] ?? self::USUAL_TTL), self::LONGEST_TTL);
        }
        $options = [...($async ? ['ASYNC'] : []), ...($group === null ? [] : ['GROUP', $group])];
        $values = [
            'DELAY' => $delay, 'RETRY' => $retry, 'TTL' => $ttl, 'PRIORITY' => $priority, 'MAXTRIES' => $maxTries,
            'BACKOFF' => $backoff, 'MAXLEN' => $maxLen, 'REPLICATE' => $replicate, 'SYNC' => $sync, 'KEEP' => $keep,
            'MAXDELAY' => $maxDelay,
        ];
        foreach (array_filter($values, fn (int|float|array|null $v): bool => $v !== null) as $name => $value) {
            array_push($options, $name, ...array_map(fn (int|float $v): int => (int) ceil($v), (array) $value));
        }
        if ($unique !== null && count($bodies) > 1) {
            throw new InvalidArgumentException('unique is for one job: use add for each');
        }
        if ($unique !== null) {
            array_push($options, 'UNIQUE', $unique, ...($uniqueFor === null ? [] : ['FOR', (int) ceil($uniqueFor)]));
        } elseif ($uniqueFor !== null) {
            throw new InvalidArgumentException('uniqueFor needs a key: unique');
        }
        array_push($options, ...($replace ? ['REPLACE'] : []), ...($followUp ? ['FOLLOWUP'] : []));
        $repeat = $repeat || ($unique !== null && !$replace);
        $job = fn (string $body): array => ['ADDJOB', $queue, $body, (int) ceil($timeout * 1000), ...$options];
        $submit = fn (): array => $this->submit(array_map($job, $bodies), $timeout, $repeat);
        return $this->queueSettings->refreshDuring($queue, $submit);
    }

    /**
     * Returns the id of the unfinished job with a key, or null. A dead job counts as unfinished. It throws Refused with
     * the class INCOMPLETE if a node that may have the job does not answer.
     */
    public function find(string $queue, string $key): ?string
    {
        return Lookup::ids($this, $queue, $key)[0] ?? null;
    }

    /**
     * Ends an unfinished job, and returns whether there was one. A finished job keeps its result. If it throws
     * Unanswered, or Refused with the class INCOMPLETE, the job may have been cancelled: call it again.
     */
    public function cancel(string $id): bool
    {
        return $this->cancelAll([$id]);
    }

    /** Like cancel(), for all unfinished jobs with a key. */
    public function cancelKey(string $queue, string $key): bool
    {
        for ($lookups = 0; $lookups < self::LOOKUPS_MAX; $lookups++) {
            $ids = Lookup::ids($this, $queue, $key);
            if ($ids === [] || $this->cancelAll($ids)) {
                return $ids !== [];
            }
        }
        throw new Refused('TRYAGAIN each job with this key has ended or was replaced before it could be cancelled');
    }

    /** Returns what the handler of a running job has last given to Job::progress(), or null. */
    public function progress(string $id): ?string
    {
        $text = self::fields($this->call(['SHOW', $id, 'FULL', 'CLUSTER']))['progress'] ?? null;
        return is_string($text) ? $text : null;
    }

    /**
     * Waits until a job has ended. It changes to another node if one is lost, and outlasts outages. Add the job with
     * $keep: otherwise it is gone if it ends while no node knows of the wait.
     *
     * @param int|float|null $timeout in seconds. After it, wait() returns null, or throws if no node answers
     */
    public function wait(string $id, int|float|null $timeout = null): ?Outcome
    {
        $end = Clock::now() + ($timeout ?? INF);
        $ask = fn (): mixed => $this->await(fn (Node $node): mixed => self::waitAt($node, $id, $end));
        do {
            $reply = Backoff::repeat($ask, fn (DisqoException $e): bool => !$e instanceof Refused, $end);
        } while (!$reply && Clock::now() < $end);
        return $reply ? Outcome::of($reply) : null;
    }

    /**
     * Runs any command at one of the nodes. If a node does not reply within $limit seconds, it asks the next one, so
     * the command may run twice.
     *
     * @param list<string|int|float> $words
     */
    public function call(array $words, float $limit = self::ANSWER_TIME): mixed
    {
        $call = function (Node $node) use ($words, $limit): mixed {
            try {
                return $node->call($words, $limit);
            } catch (Refused $e) { // the caller knows whether its command is safe to repeat
                return $e->mayHaveRun() ? $e : throw $e;
            }
        };
        $reply = $this->failover->run($call, repeatFor: min($limit, self::ANSWER_TIME));
        return $reply instanceof Refused ? throw $reply : $reply;
    }

    /**
     * Runs a command at each node that answers, and returns the replies. One node may answer under two addresses.
     *
     * @internal
     * @param Closure(Closure(list<string|int>): mixed): mixed $ask gets a function that runs a command at the node
     * @return non-empty-list<mixed>
     */
    public function atEachNode(Closure $ask): array
    {
        $this->call(['HELLO']); // so that all nodes are known
        $command = fn (Node $node): mixed => $ask(fn (array $words): mixed => $node->call($words, self::ANSWER_TIME));
        $replies = [];
        foreach ($this->nodes->usable() as $node) {
            try {
                $replies[] = $this->failover->at($node, $command);
            } catch (Unanswered | Unreachable $e) {
                $lost = $e;
            }
        }
        return $replies ?: throw $lost;
    }

    /**
     * Runs a GETJOB. A node that is short of memory or connections is passed over like one that does not answer.
     *
     * @internal
     * @param list<string|int> $words
     * @param bool $held whether the words have HELD. A held job returns to its queue when its connection ends. So
     *     other commands use another connection until the next job
     * @param ?string $done the id of a job that the same write acknowledges first. It is set to null if that succeeds.
     *     If neither command gets through, they are not repeated: the reply is empty
     * @param ?string $result that of the job $done
     */
    public function fetch(
        array $words,
        float $limit,
        bool $held = false,
        ?string &$done = null,
        ?string $result = null,
    ): mixed {
        $nodes = $this->nodes;
        $attempts = 0;
        $get = static function (Node $node) use ($words, $limit, $held, $nodes, &$done, $result, &$attempts): mixed {
            if ($done !== null && $attempts++ > 0) {
                return [];
            }
            $reply = $node->fetch($words, $limit, $done, $result);
            if ($reply && $held) {
                $node->setAside();
                foreach ($nodes->leftFor($node) as $former) {
                    $former->disconnectAside();
                }
            }
            return $reply;
        };
        return $this->await($get);
    }

    /**
     * Writes to the connection of a held job, so that no load balancer closes it as idle.
     *
     * @internal
     */
    public function keepHeld(): void
    {
        foreach ($this->nodes->inOrder() as $node) {
            $node->keepAsideAlive();
        }
    }

    /**
     * Runs ACKJOB, NACK, BURY or WORKING for a delivered job, and returns the reply. It is 0 if the job has ended, or
     * another worker has it.
     *
     * @internal
     * @param list<string|int> $options what follows the id
     */
    public function tell(string $command, string $delivery, array $options = [], float $limit = self::ANSWER_TIME): int
    {
        $call = fn (Node $node): mixed => $node->callAsWorker([$command, $delivery, ...$options], $limit);
        try {
            return (int) $this->failover->run($call, limit: $limit);
        } catch (Refused $e) {
            return $e->class() === 'NOJOB' ? 0 : throw $e;
        }
    }

    /**
     * Returns the fields of SHOW FULL, or null if no node has the job or shows it to this user. It asks the cluster
     * only if its own node does not know the job's state, because that waits for a frozen node. It throws Refused with
     * the class INCOMPLETE if a node that may have the job does not answer.
     *
     * @return ?array<string, mixed>
     */
    public function show(string $id): ?array
    {
        return (new Viewer($this->nodes, $this->failover, $id))->current();
    }

    /**
     * Like show(), but any copy of the job will do, and it never throws. A worker needs only the options of its job.
     *
     * @internal
     * @return ?array<string, mixed>
     */
    public function showCopy(string $id): ?array
    {
        return (new Viewer($this->nodes, $this->failover, $id))->nearestCopy();
    }

    /**
     * Turns a reply in which names and values alternate into an array by name. A null reply has no fields.
     *
     * @internal
     * @return array<string, mixed>
     */
    public static function fields(mixed $reply): array
    {
        return array_column(array_chunk($reply ?: [], 2), 1, 0);
    }

    /**
     * DELJOB is not repeated after a lost reply, because it would then say that there was no job.
     *
     * @param non-empty-list<string> $ids
     */
    private function cancelAll(array $ids): bool
    {
        return $this->submit([['DELJOB', ...$ids, 'UNFINISHED', 'CLUSTER']], 0.0, false)[0] > 0;
    }

    /**
     * Sends commands that are not safe to repeat, such as ADDJOB, in one batch. If a node refuses some of them, only
     * those are sent again.
     *
     * @param list<list<string|int>> $commands
     * @return list<string|int>
     */
    private function submit(array $commands, float $timeout, bool $repeat): array
    {
        $replies = array_fill(0, count($commands), null);
        $send = function (Node $node) use (&$commands, &$replies, $timeout): void {
            $answers = $node->batch(array_values($commands), $timeout + self::ANSWER_TIME);
            $answers = array_combine(array_keys($commands), $answers);
            $replies = array_replace($replies, $answers);
            $errors = array_filter($answers, fn (mixed $answer): bool => $answer instanceof Refused);
            $commands = array_intersect_key($commands, $errors);
            usort($errors, fn (Refused $a, Refused $b): int => self::gravity($b) <=> self::gravity($a));
            if ($errors !== []) {
                throw $errors[0];
            }
        };
        if ($commands !== []) {
            $this->failover->run($send, $repeat, $timeout ?: self::ANSWER_TIME);
        }
        return $replies;
    }

    /** The gravest error of a batch decides how it goes on. */
    private static function gravity(Refused $error): int
    {
        return $error->mayHaveRun() ? 2 : (int) !$error->isTransient();
    }

    private static function unlessEmpty(?string $setting): ?string
    {
        return $setting === '' ? null : $setting;
    }

    /** Runs GETJOB or WAITJOB. It throws Refused only if there is no point in asking again. */
    private function await(Closure $command): mixed
    {
        try {
            return $this->failover->run($command, repeatFor: Backoff::FIRST_PAUSE);
        } catch (Refused $e) {
            throw $e->isTransient() || $e->mayHaveRun() ? new Unreachable($e->getMessage(), 0, $e) : $e;
        }
    }

    /** Runs one WAITJOB, at most until $end. */
    private static function waitAt(Node $node, string $id, float $end): mixed
    {
        $seconds = max(0.001, min($end - Clock::now(), self::WAIT_TIME)); // 0 would be no limit
        return $node->call(['WAITJOB', $id, (int) ceil($seconds * 1000), 'WITHRESULT'], $seconds + self::ANSWER_TIME);
    }
}
