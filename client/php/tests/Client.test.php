<?php

declare(strict_types=1);

use Disqo\Client;
use Disqo\Refused;
use Disqo\Tests\Broker;
use Disqo\Tests\Check;
use Disqo\Unreachable;
use Psr\Log\NullLogger;

return [
    'options are those of ADDJOB' => function (): void {
        [$broker] = Broker::cluster(1);
        $client = new Client([$broker->address]);
        $id = $client->add('q', "\0ü", delay: 5, retry: 7, ttl: 990, priority: 3, maxTries: 2, backoff: [4, 8]);
        $want = [
            'queue' => 'q', 'body' => "\0ü", 'delay' => 5, 'retry' => 7, 'priority' => 3, 'max-tries' => 2,
            'backoff-base' => 4, 'backoff-max' => 8,
        ];
        foreach ($want as $field => $value) {
            Check::same($value, $broker->show($id, $field));
        }
        Check::same(true, abs($broker->show($id, 'ttl') - 990) < 60);
    },

    'a delay does not shorten the life of a job' => function (): void {
        [$broker] = Broker::cluster(1);
        $id = (new Client([$broker->address]))->add('q', 'x', delay: 3 * 86400);
        Check::same(4.0, round($broker->show($id, 'ttl') / 86400));
    },

    'a client comes back after a thousand failed connections' => function (): void {
        [$broker] = Broker::cluster(1);
        $client = new Client([$broker->address], log: new NullLogger());
        $client->add('q', 'x');
        $broker->kill();
        for ($i = 0; $i < 1000; $i++) {
            Check::throws(Unreachable::class, fn () => $client->add('q', 'x'));
        }
        $broker->start();
        Check::same('y', $broker->show($client->add('q', 'y'), 'body'));
    },

    'a key adds one job' => function (): void {
        [$broker] = Broker::cluster(1);
        $client = new Client([$broker->address]);
        $id = $client->add('q', 'a', unique: 'order 1', uniqueFor: 60);
        Check::same($id, $client->add('q', 'b', unique: 'order 1'));
        $client->call(['ACKJOB', $id]);
        Check::same($id, $client->add('q', 'c', unique: 'order 1')); // the key stays taken for a minute
        Check::same(true, $id !== $client->add('q', 'c', unique: 'order 2'));
        Check::throws(InvalidArgumentException::class, fn () => $client->add('q', 'c', uniqueFor: 60));
        Check::throws(InvalidArgumentException::class, fn () => $client->addMany('q', ['a', 'b'], unique: 'order 3'));
    },

    'a batch adds all jobs in order' => function (): void {
        [$broker] = Broker::cluster(1);
        $client = new Client([$broker->address]);
        $ids = $client->addMany('q', array_map('strval', range(0, 999)));
        Check::same(1000, count(array_unique($ids)));
        Check::same(1000, $broker->do('QLEN', 'q'));
        Check::same('999', $broker->show($ids[999], 'body'));
        Check::same([], $client->addMany('q', []));
    },

    'a refusal has its class, and the connection still works' => function (): void {
        [$broker] = Broker::cluster(1);
        $client = new Client([$broker->address]);
        $client->add('q', 'x');
        $full = Check::throws(Refused::class, fn () => $client->add('q', 'x', maxLen: 1));
        Check::same('MAXLEN', $full->class());
        $wrong = Check::throws(Refused::class, fn () => $client->add('q', 'x', ttl: 5, delay: 6));
        Check::same('ERR', $wrong->class());
        $client->add('q', 'x');
        Check::same(2, $broker->do('QLEN', 'q'));
    },

    'a node that joins later is used' => function (): void {
        [$old, $later] = [new Broker('joins-later'), new Broker('joins-later')];
        $client = new Client([$old->address]);
        $client->add('q', 'a');
        Broker::join($old, $later);
        (fn () => $this->nodes->usable()[0]->listAt -= 10)->call($client); // ten seconds pass
        $client->add('q', 'b', replicate: 1);
        $old->kill();
        Check::same('c', $later->show($client->add('q', 'c', replicate: 1, repeat: true), 'body'));
    },

    'a forgotten node is not used, but one that the user gave' => function (): void {
        [[$first, $forgotten], $given] = [Broker::cluster(2), new Broker('given')];
        $client = new Client([$first->address, $given->address]);
        $client->add('q', 'a');
        Check::same(3, count($client->settings()['nodes']));
        $first->do('CLUSTER', 'FORGET', $forgotten->do('HELLO')[1]);
        (fn () => $this->nodes->usable()[0]->listAt -= 10)->call($client); // ten seconds pass
        $client->add('q', 'b', replicate: 1);
        Check::same([$first->address, $given->address], $client->settings()['nodes']);
    },

    'a node that leaves the cluster gets no jobs' => function (): void {
        $nodes = Broker::cluster(2);
        $client = new Client([$nodes[0]->address]);
        $client->call(['PING']);
        $nodes[0]->do('CLUSTER', 'LEAVING', 'yes');
        foreach ($client->addMany('q', ['x', 'y'], replicate: 1) as $id) {
            Check::until('the other node has it', fn (): bool => $nodes[1]->show($id, 'state') === 'queued');
        }
    },

    'a restart between two jobs is no error' => function (): void {
        [$broker] = Broker::cluster(1);
        $client = new Client([$broker->address]);
        $client->add('q', 'x');
        $broker->stop();
        Check::throws(Unreachable::class, fn () => $client->add('q', 'x'));
        $broker->start();
        $client->add('q', 'x');
        Check::same(2, $broker->do('QLEN', 'q'));
    },

    'a wrong password is refused' => function (): void {
        [$broker] = Broker::cluster(1);
        $broker->do('CONFIG', 'SET', 'requirepass', 'secret');
        foreach (['NOAUTH' => null, 'WRONGPASS' => 'wrong'] as $class => $password) {
            $client = new Client([$broker->address], $password);
            Check::same($class, Check::throws(Refused::class, fn () => $client->add('q', 'x'))->class());
        }
        (new Client([$broker->address], password: 'secret'))->add('q', 'x');
    },
];
