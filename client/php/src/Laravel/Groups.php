<?php

declare(strict_types=1);

namespace Disqo\Laravel;

use InvalidArgumentException;
use Stringable;
use UnitEnum;

/** Finds the group of a job. The payload has it, so that it outlasts a release and queue:retry. */
final class Groups
{
    /** The field of the payload. */
    public const FIELD = 'disqoGroup';

    /** Returns the group that a job names as it would for SQS: null if it names none, '' if it wants none. */
    public static function ofJob(mixed $job): ?string
    {
        if (!is_object($job)) {
            return null;
        }
        $group = $job->messageGroup ?? (method_exists($job, 'messageGroup') ? $job->messageGroup() : null);
        return match (true) {
            $group === null => null,
            $group instanceof UnitEnum => (string) ($group->value ?? $group->name),
            is_string($group), is_int($group), $group instanceof Stringable => (string) $group,
            default => throw new InvalidArgumentException(
                'disqo: the group of ' . $job::class . ' must be a string, an integer or an enum, not '
                . get_debug_type($group),
            ),
        };
    }

    public static function ofPayload(string $payload): ?string
    {
        $group = str_contains($payload, self::FIELD) ? json_decode($payload, true)[self::FIELD] ?? null : null;
        return is_string($group) ? $group : null;
    }
}
