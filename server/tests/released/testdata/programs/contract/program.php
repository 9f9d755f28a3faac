<?php

/** Stays at one address and checks a refusal, as a user of release 0.5 does. The argument is that address. */

declare(strict_types=1);

use Disqo\{Client, Job, Refused, Worker};

require __DIR__ . '/../../autoload.php';

$client = new Client([$argv[1]], discover: false);
try {
    $client->add('paused', 'refused');
} catch (Refused $e) {
    echo 'may have been added: ', json_encode($e->mayHaveRun()), "\n";
}
$client->add('steps', 'first');

$handle = function (Job $job) use ($client): void {
    echo "$job->body\n";
    $client->add('next', 'second', followUp: true);
    posix_kill(getmypid(), SIGTERM);
};
(new Worker($client, ['steps'], $handle))->run();
