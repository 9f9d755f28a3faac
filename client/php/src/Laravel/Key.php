<?php

declare(strict_types=1);

namespace Disqo\Laravel;

use Illuminate\Notifications\SendQueuedNotifications;
use InvalidArgumentException;

/** The UNIQUE key that an application gives a job, with the property or method disqoKey. */
final class Key
{
    /**
     * The field of the payload. Only a dispatch applies it, so queue:retry neither is dropped nor replaces a job.
     *
     * @internal
     */
    public const FIELD = 'disqoKey';

    public readonly string $name;

    /**
     * @param mixed $name a string, an integer or an enum; '' means no key
     * @param bool $replace whether the job takes the place of one that has the key. Otherwise it is not added then
     * @param ?int $maxDelay with $replace: it is due at most so many seconds after the first job that it replaces
     */
    public function __construct(
        mixed $name,
        public readonly bool $replace = false,
        public readonly ?int $maxDelay = null,
    ) {
        $this->name = Declared::text($name, 'a key');
        if ($maxDelay !== null && !$replace) {
            throw new InvalidArgumentException('disqo: the maxDelay of a key needs replace: true');
        }
        if ($replace && $this->name === '') {
            throw new InvalidArgumentException('disqo: replace needs a key that is not empty');
        }
    }

    /** @internal */
    public static function ofJob(mixed $job): ?self
    {
        if ($job instanceof SendQueuedNotifications && isset($job->notification->disqoKey)) {
            throw new InvalidArgumentException(
                'disqo: all recipients of ' . $job->notification::class . ' would share one key, and only one would '
                . 'get it: give it the method disqoKey($notifiable, $channel) instead',
            );
        }
        $declared = Declared::by($job, 'disqoKey', 'disqoKey') ?? '';
        $key = $declared instanceof self ? $declared : new self($declared);
        if ($key->name !== '' && isset($job->batchId)) {
            throw new InvalidArgumentException(
                'disqo: ' . $job::class . ' cannot have a key in a batch, which would wait for a dropped job for ever',
            );
        }
        return $key->name === '' ? null : $key;
    }

    /** @internal */
    public static function ofPayload(string $payload): ?self
    {
        $key = str_contains($payload, self::FIELD) ? json_decode($payload, true)[self::FIELD] ?? null : null;
        return isset($key['name']) ? new self($key['name'], $key['replace'] ?? false, $key['maxDelay'] ?? null) : null;
    }

    /**
     * @internal
     * @return array<string, string|bool|int|null> options of Client::add()
     */
    public function options(): array
    {
        return ['unique' => $this->name, 'replace' => $this->replace, 'maxDelay' => $this->maxDelay];
    }
}
