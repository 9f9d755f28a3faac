<?php

/** Uses the client package as a user of a release does. The argument is the address of a broker. */

declare(strict_types=1);

use Disqo\{Bury, Client, Job, Postpone, Refused, Worker};

require __DIR__ . '/../autoload.php';

$client = new Client([$argv[1]]);
$first = $client->add('mail', 'ok', unique: 'k', uniqueFor: 60, priority: 1, retry: 60);
echo 'one job for a key: ', var_export($first === $client->add('mail', 'again', unique: 'k'), true), "\n";
$client->addMany('mail', ['fails', 'postponed', 'buried', 'last'], maxTries: 3);
try {
    $client->add('paused', '');
} catch (Refused $e) {
    echo 'refused: ', strtolower($e->class()), "\n";
}
$client->call(['SCHEDULE', 'yearly', '@yearly', 'reports', 'run', 0]);

$seen = [];
$handle = function (Job $job) use (&$seen): void {
    echo "$job->body after $job->tries failures\n";
    $seen[$job->body] = ($seen[$job->body] ?? 0) + 1;
    match ([$job->body, $seen[$job->body]]) {
        ['fails', 1] => throw new RuntimeException('busy'),
        ['postponed', 1] => throw new Postpone(0),
        ['buried', 1] => throw new Bury('broken'),
        ['last', 1] => posix_kill(getmypid(), SIGTERM),
        default => null,
    };
};
(new Worker($client, ['mail'], $handle, held: true))->run();
