<?php

declare(strict_types=1);

namespace Disqo;

use Closure;

/**
 * Runs commands at a node that works, and applies the Remedy of each error.
 *
 * @internal
 */
final class Failover
{
    /** After so many failures of a node in a row, there is another line about it. */
    private const NEWS_AGAIN = 32;

    public function __construct(
        private readonly Nodes $nodes,
        private readonly Log $log,
        private readonly float $connectTimeout,
        private readonly Riders $riders,
    ) {
    }

    /**
     * Runs a command at one node after another until one takes it, or all were tried. If an attempt may have been
     * executed, its error is thrown rather than a later one.
     *
     * @param Closure(Node): mixed $command
     * @param bool $repeat whether the command may run twice
     * @param float $repeatFor seconds for which the command is repeated at a healthy node that cannot run it yet
     * @param float $limit the longest wait for a new connection, in seconds
     */
    public function run(Closure $command, bool $repeat = true, float $repeatFor = 0.0, float $limit = INF): mixed
    {
        if ($this->nodes->needsList) {
            $this->atFirst(static fn () => null, true, $repeatFor, $limit);
        }
        $this->tryBetterNode($limit);
        return $this->atFirst($command, $repeat, $repeatFor, $limit);
    }

    /** With spread, connects to a node whose rank is better than that of all nodes that are known to work. */
    private function tryBetterNode(float $limit): void
    {
        $node = $this->nodes->dueForTrial();
        if ($node === null) {
            return;
        }
        try {
            $this->at($node, static fn () => null, greeting: min($limit, $this->connectTimeout));
            $this->nodes->spread->reached($node);
        } catch (DisqoException) {
            if ($node->timedOut && !$node->paused && !$node->hasAnswered && $limit >= $this->connectTimeout) {
                $this->nodes->spread->timedOut($node);
            }
        }
    }

    /** @param Closure(Node): mixed $command */
    private function atFirst(Closure $command, bool $repeat, float $repeatFor, float $limit): mixed
    {
        $until = $uncertain = $refused = null;
        $sentAway = [];
        $nodes = $this->nodes->inOrder();
        foreach ($this->nodes->leftFor($nodes[0]) as $node) {
            $node->disconnectIfUnused();
        }
        foreach ($nodes as $position => $node) {
            if ($refused !== null && $node->isAvoided() && $node->timedOut) {
                continue;
            }
            $later = array_slice($nodes, $position + 1);
            $isConfigured = $node->expectedId === null;
            $greeting = min($limit, max($this->connectTimeout, $isConfigured && !$later ? Client::ANSWER_TIME : 0));
            $until = $refused === null ? Clock::now() + $repeatFor : $until;
            for ($pause = Backoff::FIRST_PAUSE;; $pause = Consumer::longer($pause)) {
                try {
                    return $this->at($node, $command, $repeat, $greeting, $later);
                } catch (DisqoException $e) {
                    $remedy = Remedy::for($e);
                    $uncertain = $remedy === Remedy::RepeatWithKey ? $e : $uncertain;
                    $refused = $e instanceof Refused ? $e : $refused;
                }
                $repeats = $remedy === Remedy::RepeatHere || ($repeat && $remedy === Remedy::RepeatWithKey);
                if (!$repeats || !$e instanceof Refused || Clock::now() >= $until) {
                    break;
                }
                Clock::sleep(min($pause, $until - Clock::now()));
            }
            if (!$repeats && $remedy !== Remedy::OtherNode && $remedy !== Remedy::NodeWithRoom) {
                throw $uncertain ?? $e;
            }
            if ($node->sentAway) {
                $sentAway[] = [$node, $e];
            }
        }
        foreach ($sentAway as [$node, $error]) {
            $node->attempts()->sentAway($error);
        }
        throw $uncertain ?? $refused
            ?? new Unreachable('no node can be used: ' . implode(', ', $this->nodes->addresses()), 0, $e);
    }

    /**
     * Runs a command at one node, and notes whether the node works.
     *
     * @param Closure(Node): mixed $command
     * @param ?float $greeting seconds for each step of connecting
     * @param ?list<Node> $later the nodes that would be tried next; null: the command is only for this one
     */
    public function at(
        Node $node,
        Closure $command,
        bool $repeat = true,
        ?float $greeting = null,
        ?array $later = null,
    ): mixed {
        $start = Clock::now();
        try {
            $reply = $this->reconnecting($node, $command, $repeat, $greeting ?? $this->connectTimeout, $later);
        } catch (DisqoException $e) {
            if ($e instanceof Refused && Remedy::for($e) !== Remedy::OtherNode) {
                $this->nodes->answered($node);
            } elseif (!$node->paused) {
                $this->lost($node, $e, $node->timedOut ? min(Clock::now() - $start, $this->connectTimeout) : 0.0);
            }
            throw $e;
        }
        $this->nodes->answered($node);
        return $reply;
    }

    /**
     * Replaces a broken connection once: a load balancer may have cut it, or the node has restarted. So it does if
     * the client is sent away at a configured address that may be a load balancer, with other nodes behind it.
     *
     * @param ?list<Node> $later
     */
    private function reconnecting(Node $node, Closure $command, bool $repeat, float $greeting, ?array $later): mixed
    {
        try {
            return $this->attempt($node, $command, $greeting, $later === []);
        } catch (Unanswered | Unreachable $first) {
            $isSafe = $repeat || $first instanceof Unreachable;
            $configuredLater = in_array(null, array_column($later ?? [], 'expectedId'), true);
            $isLastConfigured = $node->expectedId === null && !$configuredLater;
            $mayHelp = match (true) {
                $node->broke => true,
                $node->stops => $isLastConfigured,
                default => $node->sentAway && $this->nodes->isOnlyConfigured($node) && $node->startOver(),
            };
            if (!$mayHelp || !$isSafe) {
                throw $first;
            }
        }
        try {
            return $this->attempt($node, $command, $greeting, $isLastConfigured);
        } catch (Unreachable $e) {
            $node->paused = false; // it has failed in this call
            throw $first instanceof Unanswered ? $first : $e;
        }
    }

    /** @param bool $patient see Node::connect() */
    private function attempt(Node $node, Closure $command, float $greeting, bool $patient): mixed
    {
        if ($node->connect($greeting, $patient)) {
            $this->nodes->learn($node->hello); // now, because the node may fail during the command
        }
        return $node->listAt > Clock::now() ? $command($node) : $this->discovering($node, $command);
    }

    /** Runs a command, and asks the node for the other nodes in the same write. */
    private function discovering(Node $node, Closure $command): mixed
    {
        try {
            return $this->riders->carry(['HELLO'], fn (): mixed => $command($node), $hello);
        } finally {
            if ($hello !== null) {
                $node->listAt = Clock::now() + Nodes::LIST_AGAIN;
                $this->nodes->learn($hello);
            }
        }
    }

    private function lost(Node $node, DisqoException $e, float $waited): void
    {
        $news = $node->failures % self::NEWS_AGAIN === 0;
        $wait = $this->nodes->lost($node, $waited);
        if ($news) {
            $error = trim(($e->getPrevious() ?? $e)->getMessage());
            $context = ['node' => $node->address, 'error' => $error, 'again' => round($wait, 3)];
            $this->log->warning('a node does not answer; using another one', $context);
        }
    }
}
