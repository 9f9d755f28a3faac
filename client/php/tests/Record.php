<?php

declare(strict_types=1);

namespace Disqo\Tests;

/** A file in which handlers note what they do, one line each, whatever process they are in. */
final class Record
{
    public readonly string $file;

    public function __construct()
    {
        $this->file = (string) tempnam(sys_get_temp_dir(), 'disqo-php-');
    }

    public function __destruct()
    {
        unlink($this->file);
    }

    public static function add(string $file, string $line): void
    {
        file_put_contents($file, "$line\n", FILE_APPEND);
    }

    /** Waits until another process has added a line. */
    public static function await(string $file, string $line): void
    {
        Check::until("'$line' is noted", fn (): bool => in_array("$line\n", file($file), true));
    }

    /** @return list<string> */
    public function lines(): array
    {
        return file($this->file, FILE_IGNORE_NEW_LINES);
    }

    public function has(string $line): bool
    {
        return in_array($line, $this->lines(), true);
    }

    public function count(string $line): int
    {
        return count(array_keys($this->lines(), $line, true));
    }
}
