<?php

declare(strict_types=1);

namespace Disqo;

use Closure;

/** The nodes of a cluster, in the order in which they are tried. */
final class Nodes
{
    /** Seconds until a node is used again after its first failure, and after many. */
    private const FIRST_PAUSE = 0.1;
    private const LONGEST_PAUSE = 10.0;

    /** Seconds until a node is asked for the others again: they are added and replaced while a client runs. */
    private const LIST_AGAIN = 10.0;

    /** @var array<string, Node> by address */
    private array $list = [];

    /** Whether the last HELLO named only one node. */
    public bool $alone = false;

    /**
     * @param list<string> $given the addresses from the user; these stay in the list
     * @param Closure(string): Node $create
     */
    public function __construct(private readonly array $given, private readonly Closure $create)
    {
        $this->update($given);
    }

    /**
     * Adds the nodes that HELLO has named. It removes the others, unless they work or the user gave them.
     *
     * @param list<string> $named
     */
    public function update(array $named): void
    {
        foreach ($named as $address) {
            $this->list[$address] ??= ($this->create)($address);
        }
        $stay = array_flip([...array_values($this->given), ...array_values($named)]);
        $this->list = array_filter($this->list, fn (Node $n): bool => $n->listAt > 0 || isset($stay[$n->address]));
    }

    /** @return list<string> */
    public function addresses(): array
    {
        return array_map('strval', array_keys($this->list));
    }

    /**
     * Returns the nodes that may be used now. If there are none, it returns the one whose turn is next.
     *
     * @return non-empty-list<Node>
     */
    public function usable(): array
    {
        $now = Clock::now();
        $usable = array_filter($this->list, fn (Node $n): bool => $n->notUntil <= $now);
        if ($usable !== []) {
            return array_values($usable);
        }
        $list = array_values($this->list);
        usort($list, fn (Node $a, Node $b): int => $a->notUntil <=> $b->notUntil);
        return [$list[0]];
    }

    /** Notes that a node did not answer, and moves it to the end. Returns for how many seconds it is not used. */
    public function lost(Node $node): float
    {
        $wait = min(self::FIRST_PAUSE * 2 ** min($node->failures, 10), self::LONGEST_PAUSE);
        $wait *= random_int(50, 150) / 100;
        $node->failures++;
        $node->notUntil = Clock::now() + $wait;
        $node->listAt = 0.0;
        uasort($this->list, fn (Node $a, Node $b): int => ($a === $node) <=> ($b === $node));
        return $wait;
    }

    /** Notes that a node works. Returns whether it should be asked for the other nodes. */
    public function answered(Node $node): bool
    {
        $node->failures = 0;
        $node->notUntil = 0.0;
        if ($node->listAt > Clock::now()) {
            return false;
        }
        $node->listAt = Clock::now() + self::LIST_AGAIN;
        return true;
    }
}
