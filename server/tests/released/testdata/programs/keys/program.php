<?php

/** Replaces, finds and cancels jobs as a user of release 0.6 does. The argument is the address of a broker. */

declare(strict_types=1);

use Disqo\{Client, Job, Worker};

require __DIR__ . '/../../autoload.php';

$client = new Client([$argv[1]]);
$client->add('index', 'old', unique: 'page', replace: true, delay: 600, maxDelay: 6000);
$latest = $client->add('index', 'new', unique: 'page', replace: true);
echo 'found the new job: ', json_encode($client->find('index', 'page') === $latest), "\n";
$client->add('index', 'unwanted', unique: 'other');
echo 'cancelled by key: ', json_encode($client->cancelKey('index', 'other')), "\n";

$handle = function (Job $job): void {
    $job->progress('42%');
    echo "$job->body\n";
    posix_kill(getmypid(), SIGTERM);
};
(new Worker($client, ['index'], $handle, timeLimit: 60))->run();
echo 'cancelled when done: ', json_encode($client->cancel($latest)), "\n";
