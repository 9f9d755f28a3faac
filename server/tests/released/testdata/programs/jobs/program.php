<?php

/** Uses jobs as a user of release 0.7 does. The argument is the address of a broker. */

declare(strict_types=1);

use Disqo\{Bury, Client, Fail, Job, Postpone, Refused, Retry, Worker};

require __DIR__ . '/../../autoload.php';

const DELIVERIES = 11;

$client = new Client([$argv[1]], discover: false);
$ok = $client->add('mail', 'ok', unique: 'k', uniqueFor: 60, priority: 1, retry: 60);
echo 'one job for a key: ', json_encode($ok === $client->add('mail', 'again', unique: 'k')), "\n";
$ids = $client->addMany('mail', ['fails', 'postponed', 'buried', 'first'], maxTries: 3);
try {
    $client->add('paused', '');
} catch (Refused $e) {
    echo 'refused: ', $e->mayHaveRun() ? 'maybe' : strtolower($e->class()), "\n";
}
$client->call(['SCHEDULE', 'yearly', '@yearly', 'reports', 'run', 0]);
$client->add('accounts', 'open', group: 'ann');

$client->add('mail', 'old', unique: 'page', replace: true, delay: 600, maxDelay: 6000);
$latest = $client->add('mail', 'new', unique: 'page', replace: true);
echo 'found the new job: ', json_encode($client->find('mail', 'page') === $latest), "\n";
$client->add('mail', 'unwanted', unique: 'other');
echo 'cancelled by key: ', json_encode($client->cancelKey('mail', 'other')), "\n";

$seen = [];
$handle = function (Job $job) use ($client, &$seen): void {
    echo "$job->body after $job->tries failures\n";
    $seen[$job->body] = ($seen[$job->body] ?? 0) + 1;
    if (array_sum($seen) === DELIVERIES) {
        posix_kill(getmypid(), SIGTERM);
    }
    if ($job->body === 'ok') {
        $job->progress('42%');
        $job->setResult('12 pages');
        $client->add('next', 'second', followUp: true);
    }
    match ([$job->body, $seen[$job->body]]) {
        ['fails', 1] => throw new RuntimeException('busy'),
        ['postponed', 1] => throw new Postpone(0),
        ['buried', 1] => throw new Bury('broken'),
        ['first', 1] => throw new Retry(1, body: 'changed', free: true, yieldPlace: true),
        ['changed', 1] => throw new Fail('no such user'),
        ['open', 1] => throw new Postpone(1, group: true),
        default => null,
    };
};
(new Worker($client, ['mail', 'accounts'], $handle, held: true, timeLimit: 60))->run();

$outcome = $client->wait($ok, timeout: 60);
echo "$outcome->status: $outcome->result\n";
echo 'buried: ', $client->wait($ids[2], timeout: 60)->status, "\n";
echo 'failed: ', $client->wait($ids[3], timeout: 60)->status, "\n";
echo 'cancelled when done: ', json_encode($client->cancel($latest)), "\n";
