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
$queue = $settings['queues'][0];
$add = fn (string $body, array $request = []): string => $client->add(
    $queue,
    $body,
    delay: ($request['delay'] ?? 0) ?: null,
    retry: $settings['retry'],
    maxTries: $settings['maxtries'] ?: null,
    unique: $request['key'] ?? null,
    replace: $request['replace'] ?? false,
    maxDelay: $request['max_delay'] ?? null,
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
        default => Driver::act($action, $name, $add, $job->progress(...)),
    };
};

if ($argv[1] === 'add') {
    Driver::produce(fn (array $request): string|bool|null => match ($request['call'] ?? 'add') {
        'add' => $add($request['body'], $request),
        'find' => $client->find($queue, $request['key']),
        'cancel_key' => $client->cancelKey($queue, $request['key']),
        'cancel' => $client->cancel($request['id']),
        'state' => $client->show($request['id'])['state'] ?? null,
        'progress' => $client->progress($request['id']),
    });
    exit;
}
$options = ['roundRobin' => $settings['round_robin'], 'timeLimit' => $settings['time_limit']];
(new Worker($client, $settings['queues'], $handle, $settings['stop_time'], ...$options))->run();
