<?php

/** A worker for TestRules. Arguments: node, and "strict" or "turns". The body of a job says how it ends. */

declare(strict_types=1);

use Disqo\{Client, Job, Postpone, Worker};

spl_autoload_register(function (string $class): void {
    require __DIR__ . '/../../../../php/src/' . str_replace('\\', '/', substr($class, strlen('Disqo\\'))) . '.php';
});

$client = new Client([$argv[1]]);
$client->add('later', '', delay: 48 * 3600);
$handle = fn (Job $job) => match ($job->body) {
    'fail' => throw new RuntimeException('busy'),
    'late' => throw new Postpone(48 * 3600),
    default => null,
};
(new Worker($client, ['a', 'empty', 'b'], $handle, roundRobin: $argv[2] === 'turns'))->run();
