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
     * Reads all replies. Returns those of the commands, among which may be errors, or why the batch was refused.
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
            if ($refusal?->endsConnection()) {
                return $refusal;
            }
        }
        $executed = $connection->receive($limit, whole: true);
        $hasRunSingly = array_shift($replies) instanceof Refused; // MULTI may be disabled
        $results = $hasRunSingly ? $replies : $refusal ?? $executed;
        $isTaken = fn (mixed $reply): bool => !$reply instanceof Refused || Remedy::for($reply) !== Remedy::OtherNode;
        return is_array($results) && array_filter($results, $isTaken) === [] ? $results[0] : $results;
    }
}
