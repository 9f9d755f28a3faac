<?php

declare(strict_types=1);

namespace Disqo;

/**
 * What to do after an error: the table in docs/reference/client-contract.md.
 *
 * @internal
 */
enum Remedy
{
    case OtherNode;
    case RepeatWithKey;
    case RepeatHere;
    case NodeWithRoom;
    case RepeatFollowUp;
    case GiveUp;

    public static function for(DisqoException $e): self
    {
        $begins = fn (string $pattern): bool => preg_match("/^($pattern)\\b/", $e->getMessage()) === 1;
        return match (true) {
            $e instanceof Unreachable, $begins('ERR max number of clients|LOADING|LEAVING') => self::OtherNode,
            $begins('OOM|MISCONF|NOREPL .*out of memory|ERR .*as max-queues allows') => self::NodeWithRoom,
            $e instanceof Unanswered, $begins('ERR the leader has failed|NOREPL|INCOMPLETE') => self::RepeatWithKey,
            $begins('TRYAGAIN|UNBLOCKED') => self::RepeatHere,
            $begins('PAUSED|MAXLEN') => self::RepeatFollowUp,
            default => self::GiveUp,
        };
    }

    /** Whether the broker lacks memory or disk space. A worker must not wait for that: only workers free it. */
    public static function needsMemory(DisqoException $e): bool
    {
        return preg_match('/^(OOM|MISCONF|NOREPL .*memory)/', $e->getMessage()) === 1;
    }

    /** Whether the error comes from a failover or an outage, not from the command or a lack of space. */
    public function isOutage(): bool
    {
        return in_array($this, [self::OtherNode, self::RepeatWithKey, self::RepeatHere], true);
    }
}
