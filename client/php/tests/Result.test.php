<?php

/** Kept jobs, their results, and waiting for them. */

declare(strict_types=1);

use Disqo\Bury;
use Disqo\Client;
use Disqo\Consumer;
use Disqo\Job;
use Disqo\Log;
use Disqo\Outcome;
use Disqo\Refused;
use Disqo\Tests\Broker;
use Disqo\Tests\Check;
use Disqo\Tests\Lines;
use Disqo\Tests\Scripted;
use Disqo\Unreachable;
use Disqo\Worker;

const MEBIBYTE = 1 << 20;

// Runs a worker until it has ended so many jobs, and returns its log.
$work = function (Client $client, Closure $handle, int $count = 1): array {
    $done = function () use (&$worker, &$count): void {
        if (--$count === 0) {
            $worker->stop();
        }
    };
    $worker = new Worker($client, ['q'], $handle, log: $log = new Lines(), done: $done);
    $worker->run();
    $worker = null; // ends the process that renews leases
    return $log->messages;
};
$fields = fn (Outcome $outcome): array => [$outcome->status, $outcome->result, $outcome->reason];

return [
    'results arrive, and bad ones are reported' => function () use ($work, $fields): void {
        [$broker] = Broker::cluster(1);
        $client = new Client([$broker->address]);
        $largest = str_repeat("\xff", MEBIBYTE);
        $cases = [
            [null, null], ['', ''], ['0', '0'], [$largest, $largest], [['n' => ['ü']], '{"n":["ü"]}'], [false, 'false'],
            ["$largest.", null], [NAN, null], [["\xff"], null],
        ];
        $ids = $client->addMany('q', array_map('strval', array_keys($cases)), keep: 600);
        $log = $work($client, fn (Job $job) => $job->setResult($cases[$job->body][0]), count($ids));
        foreach ($ids as $i => $id) {
            Check::same([Outcome::DONE, $cases[$i][1], null], $fields($client->wait($id, 10)));
        }
        Check::same(array_fill(0, 3, 'disqo: a job is acknowledged without its result'), $log);
    },

    'what a handler returns is not sent' => function () use ($work, $fields): void {
        [$broker] = Broker::cluster(1);
        $client = new Client([$broker->address]);
        $id = $client->add('q', 'x', keep: 600);
        $work($client, fn (): string => 'by chance');
        Check::same([Outcome::DONE, null, null], $fields($client->wait($id)));
    },

    'a handler that returns a generator has failed' => function () use ($work): void {
        [$broker] = Broker::cluster(1);
        $client = new Client([$broker->address]);
        $id = $client->add('q', 'x', maxTries: 1);
        $work($client, fn (): Generator => yield 1);
        Check::same('dead', $broker->show($id, 'state'));
    },

    'a job is acknowledged if its result is refused' => function (): void {
        foreach (['ERR too large', 'OOM no room'] as $error) {
            $node = new Scripted([
                '/^GETJOB/' => "*1\r\n*9\r\n+q\r\n+id0\r\n+x\r\n+tries\r\n:0\r\n+token\r\n:7\r\n+kicks\r\n:0",
                '/RESULT/' => "-$error",
                '/^ACKJOB/' => ':1',
            ]);
            $consumer = new Consumer(new Client([$node->address]), new Log($log = new Lines()));
            $job = $consumer->next(['q'], 0);
            $job->setResult('sent');
            $consumer->complete($job);
            $acks = array_values(preg_grep('/^ACKJOB/', $node->commands->lines()));
            Check::same(['ACKJOB id0 RESULT sent', 'ACKJOB id0'], $acks);
            Check::same(['disqo: a job is acknowledged without its result'], $log->messages);
        }
    },

    'dead, gone and errors' => function () use ($work, $fields): void {
        [$broker] = Broker::cluster(1);
        $client = new Client([$broker->address], log: new Lines());
        $id = $client->add('q', 'x');
        Check::same(null, $client->wait($id, 0));
        $work($client, fn () => throw new Bury('no such user'));
        Check::same([Outcome::DEAD, null, 'no such user'], $fields($client->wait($id)));
        $broker->do('DELJOB', $id);
        Check::same([Outcome::GONE, null, null], $fields($client->wait($id)));
        Check::same('BADID', Check::throws(Refused::class, fn () => $client->wait('x'))->class());
        $broker->stop();
        Check::throws(Unreachable::class, fn () => (new Client([$broker->address], log: new Lines()))->wait($id, 0.01));
    },

    'waiting outlasts its node' => function () use ($fields): void {
        $nodes = Broker::cluster(3);
        $client = new Client([$nodes[0]->address], log: new Lines());
        $id = $client->add('q', 'x', keep: 600, replicate: 3, sync: 3);
        $nodes[0]->freeze(); // so that it cannot answer before it is killed
        $nodes[1]->do('ACKJOB', $id, 'RESULT', 'sent');
        $killer = $nodes[0]->killAfter(0.2);
        Check::same([Outcome::DONE, 'sent', null], $fields($client->wait($id, 30)));
    },
];
