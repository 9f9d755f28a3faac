<?php

declare(strict_types=1);

namespace Disqo;

/**
 * The random order in which a client with the option spread prefers the nodes. A rank is a hash of a seed and the
 * node's id. So it outlasts a restart of the node, and takes no state.
 *
 * A discovered address may be out of reach, as behind NAT. So it is preferred only after a trial connection.
 *
 * @internal
 */
final class Spread
{
    /**
     * Seconds without another trial of an address that has timed out, although the cluster calls its node healthy.
     * They double with each timeout, because the first may have come from a short freeze.
     */
    private const FIRST_PAUSE = 8;
    private const LONGEST_PAUSE = 300;

    private const LISTED = 0;
    private const CONFIGURED = 1;
    private const UNHEALTHY = 2;

    /** The process that the seed is for. */
    private int $owner;

    /** @var array<string, string> by address: the ids of the nodes that HELLO calls neither failed nor leaving */
    private array $healthy = [];

    /** @var array<string, Mark> by address: while a mark holds, the address counts as out of reach */
    private array $outOfReach = [];

    /** The time of Clock before which no address gets a trial. */
    private float $noTrialUntil = 0.0;

    public function __construct(private ?string $seed = null)
    {
        $this->owner = getmypid();
    }

    /** A forked child gets a seed of its own, whatever the application has given to mt_srand(). */
    public function seed(): string
    {
        if ($this->seed === null || $this->owner !== getmypid()) {
            $this->seed = bin2hex(random_bytes(16));
            $this->owner = getmypid();
        }
        return $this->seed;
    }

    /**
     * @param array<string, string> $healthy ids by address
     * @param list<string> $unhealthy addresses. If one of them has timed out, its node was the cause, not the network
     */
    public function learn(array $healthy, array $unhealthy): void
    {
        $this->healthy = $healthy;
        foreach ($unhealthy as $address) {
            $this->mark($address)->clear();
        }
        $this->outOfReach = array_intersect_key($this->outOfReach, $healthy);
    }

    /**
     * Returns the healthy nodes by the ranks of their ids, then the other configured addresses, then the rest. So a
     * load balancer, or a second address of a node, is only a fallback, and no node counts twice.
     *
     * @param array<Node> $nodes
     * @return list<Node>
     */
    public function sorted(array $nodes): array
    {
        $seed = $this->seed();
        $byRank = [];
        foreach ($nodes as $node) {
            $id = $this->healthy[$node->address] ?? null;
            $kind = $id !== null ? self::LISTED : ($node->expectedId === null ? self::CONFIGURED : self::UNHEALTHY);
            $byRank[$kind . md5($seed . ($id ?? $node->address)) . $node->address] = $node;
        }
        ksort($byRank, SORT_STRING);
        return array_values($byRank);
    }

    /**
     * Returns the node that would be preferred if it passed a trial, if there is one.
     *
     * @param array<Node> $nodes
     */
    public function dueForTrial(array $nodes): ?Node
    {
        if (Clock::now() < $this->noTrialUntil) {
            return null;
        }
        foreach ($this->sorted($nodes) as $node) {
            if ($node->isAvoided()) {
                continue;
            }
            if (!$node->needsTrial() || !isset($this->healthy[$node->address])) {
                return null;
            }
            if ($node->hasAnswered || ($this->mark($node->address)->read()['left'] ?? 0) <= 0) {
                return $node;
            }
        }
        return null;
    }

    /** Notes that a trial has timed out, also for the user's other processes. The next calls wait for no other one. */
    public function timedOut(Node $node): void
    {
        $mark = $this->mark($node->address);
        $last = $mark->read();
        $isNoted = ($last['left'] ?? 0) > 0; // by a process that has waited at the same time
        if (!$isNoted) {
            $pause = min(max(2 * ($last['note']['pause'] ?? 0), self::FIRST_PAUSE), self::LONGEST_PAUSE);
            $mark->set($pause, ['pause' => $pause]);
        }
        $this->noTrialUntil = Clock::now() + self::FIRST_PAUSE;
    }

    /** Notes that a node has passed its trial. */
    public function reached(Node $node): void
    {
        $this->mark($node->address)->clear();
    }

    private function mark(string $address): Mark
    {
        return $this->outOfReach[$address] ??= new Mark("out of reach $address");
    }
}
