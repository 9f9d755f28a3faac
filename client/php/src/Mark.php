<?php

declare(strict_types=1);

namespace Disqo;

/**
 * A note about an address that holds for some seconds. The user's other processes see it too, so that not every web
 * request must find out for itself that a node has failed.
 *
 * It is a file in a private directory among the temporary files. If that cannot be written, only this object has it.
 *
 * @internal
 */
final class Mark
{
    private readonly string $directory;
    private readonly string $path;

    /** The content, if it is not in the file. */
    private ?string $unshared = null;

    public function __construct(string $name)
    {
        $user = function_exists('posix_geteuid') ? posix_geteuid() : '';
        $this->directory = sys_get_temp_dir() . "/disqo-marks-$user";
        $this->path = "$this->directory/" . hash('sha256', $name);
    }

    /**
     * Returns null if there is no mark. The seconds that are left are 0 if it has expired.
     *
     * @return ?array{left: float, at: float, note: array<string, scalar>}
     */
    public function read(): ?array
    {
        $read = fn (): mixed => $this->isPrivate() ? file_get_contents($this->path) : false;
        $mark = json_decode($this->unshared ?? (string) Quietly::run($read), true);
        if (!isset($mark['at'], $mark['seconds'], $mark['note'])) {
            return null;
        }
        return ['left' => max(0.0, $mark['seconds'] - abs(microtime(true) - $mark['at']))] + $mark;
    }

    /** @param array<string, scalar> $note */
    public function set(float $seconds, array $note = []): void
    {
        $mark = ['at' => microtime(true), 'seconds' => $seconds, 'note' => $note];
        $content = (string) json_encode($mark, JSON_INVALID_UTF8_SUBSTITUTE);
        $this->unshared = Quietly::run(fn (): bool => $this->write($content)) ? null : $content;
    }

    public function clear(): void
    {
        $this->unshared = null;
        Quietly::run(fn (): bool => $this->isPrivate() && unlink($this->path));
    }

    /** Replaces the file in one step, so that readers need no lock. */
    private function write(string $content): bool
    {
        mkdir($this->directory, 0700);
        if (!$this->isPrivate()) {
            return false;
        }
        $draft = "$this->path-" . getmypid();
        $isWritten = file_put_contents($draft, $content) === strlen($content) && rename($draft, $this->path);
        if (!$isWritten) {
            unlink($draft);
        }
        return $isWritten;
    }

    /** Another user must not be able to keep this one from a node. On Windows, each user has a temporary directory. */
    private function isPrivate(): bool
    {
        clearstatcache();
        $status = lstat($this->directory);
        if ($status === false || PHP_OS_FAMILY === 'Windows') {
            return $status !== false;
        }
        $isOwn = !function_exists('posix_geteuid') || $status['uid'] === posix_geteuid();
        return $isOwn && ($status['mode'] & 0o170777) === 0o040700; // a directory, and no link to one
    }
}
