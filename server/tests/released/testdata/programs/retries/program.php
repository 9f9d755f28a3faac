<?php

/** Repeats and fails a job as a user of release 0.4 does. The argument is the address of a broker. */

declare(strict_types=1);

use Disqo\{Client, Fail, Job, Retry, Worker};

require __DIR__ . '/../../autoload.php';

$client = new Client([$argv[1]]);
$first = $client->add('steps', 'first', keep: 3600);
$client->add('steps', 'follow-up', followUp: true);

$handle = function (Job $job): void {
    echo "$job->body after $job->kicks kicks\n";
    if ($job->body === 'first') {
        throw new Retry(1, body: 'changed', free: true, yieldPlace: true);
    }
    if ($job->body === 'changed') {
        posix_kill(getmypid(), SIGTERM);
        throw new Fail('no such user');
    }
};
(new Worker($client, ['steps'], $handle))->run();
echo $client->wait($first, timeout: 60)->status, "\n";
