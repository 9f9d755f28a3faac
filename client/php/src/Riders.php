<?php

declare(strict_types=1);

namespace Disqo;

use Closure;

/**
 * Reads that share the write of another command, so that they cost no round trip: HELLO for discovery, and QGET. They
 * are sent before that command, because its reply may wait for copies or for a job.
 *
 * @internal
 */
final class Riders
{
    /** @var array<string, list<string>> the commands that have no reply yet, by key() */
    private array $waiting = [];

    /** @var array<string, mixed> by key() */
    private array $replies = [];

    /**
     * Runs an action, and lets a read go with its writes until a node has answered it.
     *
     * @param non-empty-list<string> $words
     * @param mixed $reply gets the reply, a Refused, or null if there is none. It is also set if the action throws
     */
    public function carry(array $words, Closure $action, mixed &$reply = null): mixed
    {
        $this->waiting[self::key($words)] = $words;
        try {
            return $action();
        } finally {
            $reply = $this->withdraw($words);
        }
    }

    /**
     * Takes a read back, and returns its reply, a Refused, or null if there is none.
     *
     * @param list<string> $words
     */
    public function withdraw(array $words): mixed
    {
        $key = self::key($words);
        $reply = $this->replies[$key] ?? null;
        unset($this->waiting[$key], $this->replies[$key]);
        return $reply;
    }

    /** @return list<list<string>> the reads for the next write */
    public function waiting(): array
    {
        return array_values($this->waiting);
    }

    /**
     * Reads their replies. If the node has stopped instead, it has run no later command, and its error is returned.
     *
     * @param list<list<string>> $sent from waiting()
     */
    public function receive(Connection $connection, array $sent, float $limit): ?Refused
    {
        foreach ($sent as $words) {
            $reply = $connection->receive($limit);
            if ($reply instanceof Refused && $reply->endsConnection()) {
                return $reply;
            }
            $this->replies[self::key($words)] = $reply;
            unset($this->waiting[self::key($words)]);
        }
        return null;
    }

    /**
     * It includes the arguments, because a signal handler may ask for another queue while a QGET is carried.
     *
     * @param list<string> $words
     */
    private static function key(array $words): string
    {
        return implode(' ', $words);
    }
}
