<?php

/** Uses groups and results as a user of release 0.3 does. The argument is the address of a broker. */

declare(strict_types=1);

use Disqo\{Bury, Client, Job, Postpone, Worker};

require __DIR__ . '/../../autoload.php';

$client = new Client([$argv[1]]);
$ids = $client->addMany('accounts', ['open', 'charge'], group: 'ann', keep: 3600);

$seen = 0;
$handle = function (Job $job) use (&$seen): void {
    echo "$job->body for {$job->group()}\n";
    if (++$seen === 1) {
        throw new Postpone(1, group: true);
    }
    if ($job->body === 'open') {
        $job->setResult('account 7');
        return;
    }
    posix_kill(getmypid(), SIGTERM);
    throw new Bury('no money');
};
(new Worker($client, ['accounts'], $handle))->run();
[$opened, $charged] = array_map(fn (string $id) => $client->wait($id, timeout: 60), $ids);
echo "$opened->status: $opened->result\n$charged->status: $charged->reason\n";
