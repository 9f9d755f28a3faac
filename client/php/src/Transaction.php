<?php

declare(strict_types=1);

namespace Disqo;

/**
 * Commands that are sent between MULTI and EXEC, all in one write.
 *
 * @internal
 */
final class Transaction
{
    /** @param list<list<string|int>> $commands */
    public function __construct(private readonly array $commands)
    {
    }

    /** @return list<list<string|int>> what is sent */
    public function commands(): array
    {
        return [['MULTI'], ...$this->commands, ['EXEC']];
    }

    /**
     * Reads all replies. Returns those of the commands, or why one of them was refused.
     *
     * @return list<mixed>|Refused
     */
    public function receive(Connection $connection, float $limit): array|Refused
    {
        $replies = [];
        $refusal = null;
        for ($left = count($this->commands) + 1; $left > 0; $left--) {
            $replies[] = $reply = $connection->receive($limit);
            $refusal ??= $reply instanceof Refused ? $reply : null;
            $nothingRuns = $refusal !== null && Remedy::for($refusal) === Remedy::OtherNode;
            if ($nothingRuns) { // the connection is closed then, perhaps by the node
                return $refusal;
            }
        }
        $executed = $connection->receive($limit);
        return $replies[0] instanceof Refused ? self::withoutMulti(...$replies) : $refusal ?? $executed;
    }

    /**
     * If MULTI is disabled, the commands have run one by one. The refusal of one of them is not returned as it is,
     * because some, such as LEAVING, say that the whole batch may go to another node.
     *
     * @return list<mixed>|Refused
     */
    private static function withoutMulti(Refused $why, mixed ...$replies): array|Refused
    {
        foreach ($replies as $reply) {
            if ($reply instanceof Refused) {
                return new Refused("{$why->getMessage()} (and for a job: {$reply->getMessage()})", 0, $reply);
            }
        }
        return $replies;
    }
}
