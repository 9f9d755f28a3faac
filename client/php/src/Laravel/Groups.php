<?php

declare(strict_types=1);

namespace Disqo\Laravel;

/**
 * Finds the group of a job. The payload has it, so that it outlasts a release and queue:retry.
 *
 * @internal
 */
final class Groups
{
    /** The field of the payload. */
    public const FIELD = 'disqoGroup';

    /** Returns the group that a job names as it would for SQS: null if it names none, '' if it wants none. */
    public static function ofJob(mixed $job): ?string
    {
        $group = Declared::by($job, 'messageGroup', 'withMessageGroups');
        return $group === null ? null : Declared::text($group, 'the group of ' . $job::class);
    }

    public static function ofPayload(string $payload): ?string
    {
        $group = str_contains($payload, self::FIELD) ? json_decode($payload, true)[self::FIELD] ?? null : null;
        return is_string($group) ? $group : null;
    }
}
