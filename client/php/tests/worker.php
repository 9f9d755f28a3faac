<?php

/** A worker for the tests. Arguments: node, queues, record, seconds to stop, "held" or nothing, and optionally "spread". The body of a job says what to do. */

declare(strict_types=1);

use Disqo\Bury;
use Disqo\Client;
use Disqo\Job;
use Disqo\Postpone;
use Disqo\Tests\Record;
use Disqo\Worker;

require __DIR__ . '/bootstrap.php';

[, $node, $queues, $record, $stopTime, $held] = $argv;
$handle = function (Job $job) use ($record): void {
    Record::add($record, "begin $job->body");
    [$verb, $argument] = explode(' ', $job->body, 2) + [1 => ''];
    match ($verb) {
        'sleep' => sleep((int) $argument), // a signal ends it
        'block' => shell_exec("sleep $argument"), // PHP runs no signal handler meanwhile
        'gate' => Record::await($record, 'open'),
        'fail' => throw new RuntimeException($argument),
        'error' => intdiv(1, 0),
        'postpone' => throw new Postpone((int) $argument),
        'bury' => throw new Bury($argument),
        'escape' => pcntl_fork() === 0 ? null : throw new Bury('after child ' . pcntl_wait($status)),
        'fork' => pcntl_fork() === 0 ? exit() : pcntl_wait($status),
        'exit' => exit(1),
        'fatal' => trigger_error('fatal', E_USER_ERROR),
        'ok' => null,
    };
    Record::add($record, "end $job->body");
};
$done = fn (Job $job, float $seconds, ?Throwable $e) => Record::add($record, 'done ' . ($e ? $e::class : 'ok'));
$client = new Client([$node], spread: isset($argv[6]));
(new Worker($client, explode(',', $queues), $handle, (int) $stopTime, done: $done, held: $held !== ''))->run();
Record::add($record, 'stopped');
