<?php

/** The driver for plain PHP. Its argument is "add" or "work". */

declare(strict_types=1);

use Disqo\Client;
use Disqo\Job;
use Disqo\Postpone;
use Disqo\Stopped;
use Disqo\Worker;
use Fleet\Driver;

$settings = require __DIR__ . '/php/bootstrap.php';
$client = new Client(...$settings['client']);
$add = fn (string $body, string $key = '', float $delay = 0): string => $client->add(
    $settings['queues'][0],
    $body,
    delay: $delay ?: null,
    retry: $settings['retry'],
    maxTries: $settings['maxtries'] ?: null,
    unique: $key ?: null,
);
$awaitCancellation = function (Job $job): void {
    try {
        while (!$job->isLost()) {
            usleep(20_000);
        }
    } catch (Stopped) {
        return; // the job must go back although the handler returns
    }
};
$handle = function (Job $job) use ($add, $awaitCancellation): void {
    [$action, $name] = explode(' ', $job->body, 2);
    Driver::note('start', $name);
    match ($action) {
        'postpone' => throw new Postpone(48 * 3600),
        'cancel' => $awaitCancellation($job),
        default => Driver::act($action, $name, $add),
    };
};

if ($argv[1] === 'add') {
    Driver::addAll(fn (array $job): string => $add(...$job));
    exit;
}
(new Worker($client, $settings['queues'], $handle, $settings['stop_time'], roundRobin: $settings['round_robin']))
    ->run();
