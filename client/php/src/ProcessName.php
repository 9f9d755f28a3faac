<?php

declare(strict_types=1);

namespace Disqo;

/**
 * The name of a worker's connections. The broker shows it as the worker of a job.
 *
 * @internal
 */
final class ProcessName
{
    /** Returns host:pid:program, in the characters that CLIENT SETNAME takes. */
    public static function get(): string
    {
        $program = basename($_SERVER['SCRIPT_NAME'] ?? '') ?: 'php';
        return (string) preg_replace('/[^!-~]/', '_', gethostname() . ':' . getmypid() . ":$program");
    }
}
