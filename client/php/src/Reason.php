<?php

declare(strict_types=1);

namespace Disqo;

use Throwable;

/**
 * Why a job has failed: the error on one line, by which the broker groups jobs, and then its stack trace.
 *
 * @internal
 */
final class Reason
{
    /** The broker keeps so many bytes. */
    private const MAX = 8192;

    /** Bytes of the first line. WAITJOB returns so many. */
    private const FIRST_LINE_MAX = 512;

    /** Bytes of a message that is too long for the first line. The rest is for the frames. */
    private const MESSAGE_MAX = 4096;

    private const CAUSES_MAX = 4;

    /** Frames of an error that has a previous one, so that there is room for that. */
    private const WRAPPER_FRAMES = 15;

    /** A trace begins with the frames nearest the error, so a long one loses its end. */
    public static function of(string $summary, Throwable $error): string
    {
        $whole = strlen($summary) > self::FIRST_LINE_MAX ? [self::cut($summary, self::MESSAGE_MAX)] : [];
        return self::cut(implode("\n", [self::firstLine($summary), ...$whole, ...self::trace($error)]));
    }

    /** Returns at most $size bytes of a text, without splitting a character of UTF-8. */
    public static function cut(string $text, int $size = self::MAX): string
    {
        $end = $size;
        while ($end > $size - 3 && (ord($text[$end] ?? ' ') & 0xC0) === 0x80) {
            $end--;
        }
        return substr($text, 0, $end);
    }

    private static function firstLine(string $text): string
    {
        return self::cut(str_replace(["\r\n", "\n", "\r"], ' ', $text), self::FIRST_LINE_MAX);
    }

    /** @return list<string> */
    private static function trace(Throwable $error, int $depth = 0): array
    {
        $cause = $depth < self::CAUSES_MAX ? $error->getPrevious() : null;
        $frames = array_map(self::frame(...), $error->getTrace());
        $lines = ['  ' . get_debug_type($error) . " at {$error->getFile()}:{$error->getLine()}"];
        if ($cause === null) {
            return [...$lines, ...$frames];
        }
        return [
            ...$lines,
            ...array_slice($frames, 0, self::WRAPPER_FRAMES),
            ...(count($frames) > self::WRAPPER_FRAMES ? ['  ...'] : []),
            self::firstLine("Caused by: {$cause->getMessage()}"),
            ...self::trace($cause, $depth + 1),
        ];
    }

    /**
     * Unlike getTraceAsString(), it leaves out the arguments, which may be secrets.
     *
     * @param array<string, mixed> $frame
     */
    private static function frame(array $frame): string
    {
        $class = explode("\0", $frame['class'] ?? '')[0]; // the name of an anonymous class goes on with its file
        $place = isset($frame['file']) ? " at {$frame['file']}:{$frame['line']}" : '';
        return "  $class" . ($frame['type'] ?? '') . "{$frame['function']}()$place";
    }
}
