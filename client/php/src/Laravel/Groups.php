<?php

declare(strict_types=1);

namespace Disqo\Laravel;

use Illuminate\Broadcasting\BroadcastEvent;
use Illuminate\Events\CallQueuedListener;
use Illuminate\Mail\SendQueuedMailable;
use Illuminate\Notifications\SendQueuedNotifications;
use InvalidArgumentException;
use ReflectionClass;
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
        $group = self::namedBy($job) ?? self::ofWrapped($job);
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

    private static function namedBy(object $source): mixed
    {
        return $source->messageGroup ?? (method_exists($source, 'messageGroup') ? $source->messageGroup() : null);
    }

    /** Laravel wraps these in jobs of its own, and only its recent versions pass the group on. */
    private static function ofWrapped(object $job): mixed
    {
        return match (true) {
            $job instanceof CallQueuedListener => self::ofListener($job),
            $job instanceof SendQueuedMailable => self::namedBy($job->mailable),
            $job instanceof SendQueuedNotifications => self::ofNotification($job),
            $job instanceof BroadcastEvent => self::namedBy($job->event),
            default => null,
        };
    }

    /** Laravel reads all options of a listener without calling its constructor. */
    private static function ofListener(CallQueuedListener $job): mixed
    {
        $hasMethod = method_exists($job->class, 'messageGroup');
        if (!$hasMethod && !property_exists($job->class, 'messageGroup')) {
            return null;
        }
        $listener = (new ReflectionClass($job->class))->newInstanceWithoutConstructor();
        return $hasMethod ? $listener->messageGroup(...array_values($job->data)) : self::namedBy($listener);
    }

    /** Each recipient and channel has its own job, and may have its own group. */
    private static function ofNotification(SendQueuedNotifications $job): mixed
    {
        $channel = $job->channels[0] ?? '';
        $groups = method_exists($job->notification, 'withMessageGroups')
            ? $job->notification->withMessageGroups($job->notifiables->first(), $channel)
            : self::namedBy($job->notification);
        return is_array($groups) ? $groups[$channel] ?? null : $groups;
    }
}
