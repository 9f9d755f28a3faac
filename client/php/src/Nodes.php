<?php

declare(strict_types=1);

namespace Disqo;

use Closure;

/**
 * The nodes of a cluster, in the order in which they are tried.
 *
 * @internal
 */
final class Nodes
{
    /** Seconds until a node is used again after its first failure, and after many. */
    private const FIRST_PAUSE = 0.1;
    private const LONGEST_PAUSE = 2.0;

    /** A node that has timed out is avoided so many times as long as the next attempt may wait for it. */
    private const WAIT_FACTOR = 8;

    /** Seconds until a node is asked for the others again: they are added and replaced while a client runs. */
    public const LIST_AGAIN = 10.0;

    /** The priority in HELLO of a node that is neither silent nor leaving. */
    private const HEALTHY = 1;

    /** @var array<string, Mark> by address: the marks of timeouts that this client has seen or set */
    private array $marks = [];

    /** @var array<string, Node> by address */
    private array $list = [];

    /** Whether the last HELLO named only one node. */
    public bool $alone = false;

    /** Whether the client must hear of the nodes before its first command, to send that to its own node. */
    public bool $needsList;

    /**
     * @param list<string> $given the addresses from the user; these stay in the list
     * @param Closure(string): Node $create
     * @param bool $discover whether the addresses that HELLO names are used
     * @param ?Spread $spread gives the order; null: the addresses from the user come first
     */
    public function __construct(
        private readonly array $given,
        private readonly Closure $create,
        private readonly bool $discover,
        public readonly ?Spread $spread,
    ) {
        $this->needsList = $discover && $spread !== null;
        $this->update($given);
    }

    /** Takes a reply to HELLO: 1, the node's own id, then id, host, port and priority of each node. */
    public function learn(mixed $hello): void
    {
        if (!is_array($hello)) {
            return;
        }
        $this->alone = count($hello) === 3;
        $ids = array_intersect($this->discovered(), [$hello[1]]); // the last node of a cluster stays known
        $healthy = [];
        foreach (array_slice($hello, 2) as $row) {
            [$id, $host, $port] = $row;
            if ($host !== '' && $this->discover && !$this->alone) {
                $address = (str_contains($host, ':') ? "[$host]" : $host) . ":$port";
                $ids[$address] = $id;
                $healthy += (int) ($row[3] ?? 0) === self::HEALTHY ? [$address => $id] : [];
            }
        }
        $this->update(array_keys($ids), $ids);
        $this->spread?->learn($healthy, array_keys(array_diff_key($ids, $healthy)));
    }

    /**
     * Adds the named nodes. It removes the others, unless the user gave them.
     *
     * @param list<string> $named
     * @param array<string, string> $ids the nodes that must answer, by address
     */
    public function update(array $named, array $ids = []): void
    {
        foreach ($named as $address) {
            $this->list[$address] ??= $this->node($address);
            if (!in_array($address, $this->given, true)) {
                $this->list[$address]->expectedId = $ids[$address] ?? null;
                $this->list[$address]->configuredAddresses = $this->given;
            }
        }
        $stay = array_flip([...array_values($this->given), ...array_values($named)]);
        $this->list = array_filter($this->list, fn (Node $n): bool => isset($stay[$n->address]));
        $this->marks = array_intersect_key($this->marks, $this->list);
    }

    public function isOnlyConfigured(Node $node): bool
    {
        return $this->given === [$node->address];
    }

    /** @return list<string> */
    public function addresses(): array
    {
        return array_map('strval', array_keys($this->list));
    }

    /** @return array<string, string> the ids of the discovered nodes, by address */
    public function discovered(): array
    {
        return array_filter(array_column($this->list, 'expectedId', 'address'));
    }

    /**
     * Returns the configured nodes, then the discovered ones, then those that are avoided. With spread, a discovered
     * node that works is equal to a configured one, and their ranks decide.
     *
     * @return non-empty-list<Node>
     */
    public function inOrder(): array
    {
        $ranks = [[], [], [], [], [], []];
        foreach ($this->marks as $address => $mark) {
            if (!$this->list[$address]->isAvoided()) { // it may have timed out again for another process
                $this->list[$address]->notUntil = Clock::now() + ($mark->read()['left'] ?? 0.0);
            }
        }
        $now = Clock::now();
        foreach ($this->spread?->sorted($this->list) ?? $this->list as $node) {
            $failure = $node->notUntil <= $now ? 0 : ($node->timedOut ? 2 : 1);
            $comesLater = $this->spread === null ? $node->expectedId !== null : $node->needsTrial();
            $ranks[2 * $failure + (int) $comesLater][] = $node;
        }
        return array_merge(...$ranks);
    }

    /**
     * Returns the nodes that are not avoided. If there are none, it returns the one whose turn is next.
     *
     * @return non-empty-list<Node>
     */
    public function usable(): array
    {
        $list = $this->inOrder();
        return array_values(array_filter($list, fn (Node $n): bool => !$n->isAvoided())) ?: [$list[0]];
    }

    /** With spread, returns the node that would be preferred if it passed a trial. */
    public function dueForTrial(): ?Node
    {
        return $this->spread?->dueForTrial($this->list);
    }

    /** @return array<Node> with spread, all nodes but one: their connections are kept only while they are used */
    public function leftFor(Node $preferred): array
    {
        return $this->spread === null ? [] : array_diff_key($this->list, [$preferred->address => true]);
    }

    /**
     * Notes that a node has failed, and moves it to the end. Returns for how many seconds it is avoided.
     *
     * @param float $waited seconds until it timed out, at most those for connecting; 0 after any other failure
     */
    public function lost(Node $node, float $waited = 0.0): float
    {
        $growth = 2 ** min($node->failures, 10);
        $wait = min(self::FIRST_PAUSE * $growth, self::LONGEST_PAUSE) * random_int(50, 150) / 100;
        if ($waited > 0) {
            $wait = $waited * self::WAIT_FACTOR;
            $this->marks[$node->address] = new Mark($node->address);
            $this->marks[$node->address]->set($wait);
        }
        $node->failures++;
        $node->works = false;
        $node->notUntil = Clock::now() + $wait;
        $node->listAt = 0.0;
        uasort($this->list, fn (Node $a, Node $b): int => ($a === $node) <=> ($b === $node));
        return $wait;
    }

    /** Notes that a node works. */
    public function answered(Node $node): void
    {
        ($this->marks[$node->address] ?? null)?->clear();
        unset($this->marks[$node->address]);
        $node->failures = 0;
        $node->notUntil = 0.0;
        $node->works = true;
        $node->hasAnswered = true;
        $this->needsList = false;
    }

    /** Returns a new node, which is avoided if it has just timed out for another process. */
    private function node(string $address): Node
    {
        $node = ($this->create)($address);
        $mark = new Mark($address);
        if ($mark->read() !== null) {
            $this->marks[$address] = $mark;
            $node->timedOut = true;
        }
        return $node;
    }
}
