<?php

/** A worker for the tests. Arguments: node, queues, record, seconds to stop, "held" or nothing, and optionally "spread". The body of a job says what to do. The queue "limited" has a time limit. */

declare(strict_types=1);

use Disqo\Bury;
use Disqo\Client;
use Disqo\Job;
use Disqo\Postpone;
use Disqo\Tests\Record;
use Disqo\Worker;

require __DIR__ . '/bootstrap.php';

[, $node, $queues, $record, $stopTime, $held] = $argv;
$ignore = function (): never {
    while (true) {
        try {
            sleep(600);
        } catch (Throwable) {
            continue;
        }
    }
};
$read = function (): void { // no signal interrupts it
    $ends = stream_socket_pair(STREAM_PF_UNIX, STREAM_SOCK_STREAM, 0);
    stream_set_timeout($ends[0], 600);
    fread($ends[0], 1);
};
$handle = function (Job $job) use ($record, $ignore, $read): void {
    Record::add($record, "begin $job->body");
    [$verb, $argument] = explode(' ', $job->body, 2) + [1 => ''];
    match ($verb) {
        'sleep' => sleep((int) $argument), // a signal ends it
        'block' => shell_exec("sleep $argument"), // PHP runs no signal handler meanwhile
        'ignore' => $ignore(),
        'read' => $read(),
        'later' => sleep(600) && $read(),
        'gate' => Record::await($record, 'open'),
        'fail' => throw new RuntimeException($argument),
        'error' => intdiv(1, 0),
        'postpone' => throw new Postpone((int) $argument),
        'bury' => throw new Bury($argument),
        'escape' => pcntl_fork() === 0 ? null : throw new Bury('after child ' . pcntl_wait($status)),
        'fork' => pcntl_fork() === 0 ? exit() : pcntl_wait($status),
        'exit' => exit(1),
        'fatal' => trigger_error('fatal', E_USER_ERROR),
        'ok', 'hook' => null,
    };
    Record::add($record, "end $job->body");
};
$done = function (Job $job, float $seconds, ?Throwable $e) use ($record, $ignore): void {
    Record::add($record, 'done ' . ($e ? $e::class : 'ok'));
    $job->body === 'hook' && $ignore();
};
$client = new Client([$node], spread: isset($argv[6]));
$options = ['done' => $done, 'held' => $held !== '', 'timeLimit' => $queues === 'limited' ? 1 : null];
(new Worker($client, explode(',', $queues), $handle, (int) $stopTime, ...$options))->run();
Record::add($record, 'stopped');
