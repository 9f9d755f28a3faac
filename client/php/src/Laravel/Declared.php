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

/**
 * Reads an option that a job declares with a property or a method, such as its group or its key.
 *
 * @internal
 */
final class Declared
{
    /**
     * Returns null if the job declares none. Laravel wraps listeners, mail, notifications and events in jobs of its
     * own, and passes on only the options that it knows.
     *
     * @param string $name of the property or method
     * @param string $perRecipient the method of a notification that gets the recipient and the channel
     */
    public static function by(mixed $job, string $name, string $perRecipient): mixed
    {
        if (!is_object($job)) {
            return null;
        }
        return self::read($job, $name) ?? match (true) {
            $job instanceof CallQueuedListener => self::byListener($job, $name),
            $job instanceof SendQueuedMailable => self::read($job->mailable, $name),
            $job instanceof SendQueuedNotifications => self::byNotification($job, $name, $perRecipient),
            $job instanceof BroadcastEvent => self::read($job->event, $name),
            default => null,
        };
    }

    /** @param string $what names the value in the error */
    public static function text(mixed $value, string $what): string
    {
        return match (true) {
            $value instanceof UnitEnum => (string) ($value->value ?? $value->name),
            is_string($value), is_int($value), $value instanceof Stringable => (string) $value,
            default => throw new InvalidArgumentException(
                "disqo: $what must be a string, an integer or an enum, not " . get_debug_type($value),
            ),
        };
    }

    private static function read(object $source, string $name): mixed
    {
        return $source->$name ?? (method_exists($source, $name) ? $source->$name() : null);
    }

    /** Laravel reads all options of a listener without calling its constructor. */
    private static function byListener(CallQueuedListener $job, string $name): mixed
    {
        $hasMethod = method_exists($job->class, $name);
        if (!$hasMethod && !property_exists($job->class, $name)) {
            return null;
        }
        $listener = (new ReflectionClass($job->class))->newInstanceWithoutConstructor();
        return $hasMethod ? $listener->$name(...array_values($job->data)) : self::read($listener, $name);
    }

    /** Each recipient and channel has its own job, and may have its own value. */
    private static function byNotification(SendQueuedNotifications $job, string $name, string $perRecipient): mixed
    {
        $channel = $job->channels[0] ?? '';
        $values = method_exists($job->notification, $perRecipient)
            ? $job->notification->$perRecipient($job->notifiables->first(), $channel)
            : self::read($job->notification, $name);
        return is_array($values) ? $values[$channel] ?? null : $values;
    }
}
