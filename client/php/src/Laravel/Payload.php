<?php

declare(strict_types=1);

namespace Disqo\Laravel;

use Disqo\Job;
use stdClass;

/**
 * Reads and writes what the driver notes in a payload.
 *
 * The attempts of a job are the broker's tries, plus the field "attempts". That has those which the broker has not
 * counted: releases without an error, and the attempts of a job that this one replaces.
 *
 * @internal
 */
final class Payload
{
    /** The job's kicks when "attempts" was written. They are stored by id, because queue:retry copies the payload. */
    private const KICKS = 'disqoKicks';

    /** The Unix time before which a job must not run. */
    private const DUE = 'disqoDue';

    /** The follow-ups of a Carrier. */
    private const STEPS = 'disqoFollowUps';

    /** Returns the attempts that the broker has not counted. Like its tries, they start again after KICK. */
    public static function uncountedAttempts(string $payload, string $id, int $kicks): int
    {
        $fields = json_decode($payload, true);
        return $kicks > ($fields[self::KICKS][$id] ?? 0) ? 0 : (int) ($fields['attempts'] ?? 0);
    }

    /** Returns the payload of a job that was released without an error in this attempt. */
    public static function afterWait(Job $job, int $attempts): ?string
    {
        $kicks = $job->kicks === 0 ? [] : [self::KICKS => [$job->id => $job->kicks]];
        return self::with($job->body, ['attempts' => $attempts - $job->tries] + $kicks);
    }

    /** Returns the payload of a new job that replaces this one. */
    public static function ofSuccessor(Job $job, int $attempts): ?string
    {
        $firstId = json_decode($job->body, true)[Releaser::FIRST_ID] ?? $job->id;
        return self::with($job->body, ['attempts' => $attempts, Releaser::FIRST_ID => $firstId]);
    }

    public static function dueIn(string $payload, int $seconds): string
    {
        return self::with($payload, [self::DUE => time() + $seconds]) ?? $payload;
    }

    public static function secondsUntilDue(string $payload): int
    {
        $due = str_contains($payload, self::DUE) ? json_decode($payload, true)[self::DUE] ?? 0 : 0;
        return max(0, (int) $due - time());
    }

    /** @param list<Step> $steps */
    public static function carrying(string $payload, array $steps): ?string
    {
        return self::with($payload, [self::STEPS => $steps]);
    }

    /** @return list<Step> */
    public static function carried(string $payload): array
    {
        $steps = str_contains($payload, self::STEPS) ? json_decode($payload, true)[self::STEPS] ?? [] : [];
        return array_map(fn (array $step): Step => new Step(...$step), $steps);
    }

    /**
     * Returns null if the payload is no JSON object.
     *
     * @param array<string, mixed> $fields
     */
    private static function with(string $payload, array $fields): ?string
    {
        $decoded = json_decode($payload);
        if (!$decoded instanceof stdClass) {
            return null;
        }
        $flags = JSON_UNESCAPED_UNICODE | JSON_PRESERVE_ZERO_FRACTION;
        return json_encode(array_replace((array) $decoded, $fields), $flags) ?: null;
    }
}
