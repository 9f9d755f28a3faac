<?php

declare(strict_types=1);

namespace Disqo;

/**
 * Tells the user's other processes that an address has timed out, so that not every web request waits for it.
 *
 * The mark is an empty directory among the temporary files: creating one is atomic, and follows no symbolic link.
 * It only affects the order of addresses, so a client also works where it cannot be written.
 *
 * @internal
 */
final class AvoidMark
{
    private const SECONDS = 15;

    private readonly string $path;

    public function __construct(string $address, private readonly int $seconds = self::SECONDS)
    {
        $user = function_exists('posix_geteuid') ? posix_geteuid() : '';
        $this->path = sys_get_temp_dir() . "/disqo-avoid-$user-" . sha1($address);
    }

    /** Returns 0 if the mark has expired, and null if there is none. */
    public function secondsLeft(): ?int
    {
        clearstatcache();
        $setAt = Quietly::run(fn (): mixed => filemtime($this->path));
        return $setAt === false ? null : max(0, $this->seconds - abs(time() - $setAt));
    }

    public function set(): void
    {
        $this->clear();
        Quietly::run(fn (): bool => mkdir($this->path, 0700));
    }

    public function clear(): void
    {
        Quietly::run(fn (): bool => rmdir($this->path));
    }
}
