<?php

declare(strict_types=1);

namespace Disqo;

/** How a job has ended. */
final class Outcome
{
    public const DONE = 'done';
    public const DEAD = 'dead';

    /** The job was deleted, has expired, or is not known any more. */
    public const GONE = 'gone';

    /**
     * @param string $status DONE, DEAD or GONE
     * @param ?string $result of a job that is done; null if it has none, which differs from an empty one
     * @param ?string $reason why a job is dead: the first line of its reason
     */
    public function __construct(
        public readonly string $status,
        public readonly ?string $result = null,
        public readonly ?string $reason = null,
    ) {
    }

    /**
     * @internal
     * @param array{string, string|false|null} $reply to WAITJOB WITHRESULT
     */
    public static function of(array $reply): self
    {
        [$status, $text] = $reply;
        if ($status === self::DEAD) {
            return new self($status, reason: explode("\n", (string) $text, 2)[0]);
        }
        return new self($status, is_string($text) ? $text : null);
    }
}
