<?php

declare(strict_types=1);

use Disqo\Client;
use Disqo\Job;
use Disqo\Laravel\DisqoQueue;
use Disqo\Postpone;
use Disqo\Refused;
use Disqo\Tests\Broker;
use Disqo\Tests\Check;
use Disqo\Tests\Process;
use Disqo\Tests\Record;
use Disqo\Tests\Scripted;
use Disqo\Tests\Step;
use Disqo\Worker;
use Psr\Log\NullLogger;

$app = require __DIR__ . '/laravel.php';
$connect = fn (Broker $broker, array $more = []): DisqoQueue =>
    $app(['nodes' => $broker->address] + $more)->make('queue')->connection();
$start = fn (Broker $broker): Process =>
    Process::php('laravel-worker.php', "$broker->folder/workers", "{\"nodes\": \"$broker->address\"}", 'default');
$with = function (string|int ...$settings): Broker {
    [$broker] = Broker::cluster(1);
    $broker->do('QSET', 'default', ...$settings);
    return $broker;
};
$doOne = function (Client $client, string $queue, Closure $handle): void {
    $stop = function () use (&$worker): void {
        $worker->stop();
    };
    $worker = new Worker($client, [$queue], $handle, log: new NullLogger(), done: $stop);
    $worker->run();
};
$steps = fn (Record $record, string $group): string =>
    implode(' ', preg_filter("/^$group /", '', $record->lines()));

return [
    'groups and quotas' => function () use ($with, $doOne): void {
        $broker = $with('MAXJOBS', 3, 'TTL', 600);
        $client = new Client([$broker->address]);
        $client->addMany('default', ['1', '2'], group: 'ann');
        Check::same(true, abs($broker->show($client->add('default', '3', delay: 3600), 'ttl') - 4200) < 60);
        Check::same('MAXLEN', Check::throws(Refused::class, fn () => $client->add('default', '4'))->class());
        $doOne($client, 'default', function (Job $job) use (&$group): void {
            $group = $job->group();
        });
        Check::same('ann', $group);
    },

    'a group rests, or else the job' => function () use ($with, $doOne): void {
        $broker = $with('FAIR');
        $client = new Client([$broker->address]);
        foreach (['default' => ['bob'], 'plain' => ['ann', 'bob']] as $queue => $others) {
            foreach (['ann', 'ann', 'bob'] as $group) {
                $ids[$queue][] = $client->add($queue, $group, group: $group);
            }
            $doOne($client, $queue, fn () => throw new Postpone(60, group: true));
            Check::same($others, array_column($broker->do('GETJOB', 'NOHANG', 'COUNT', 9, 'FROM', $queue), 2));
            Check::same(1, $broker->show($ids[$queue][0], 'backing-off'));
        }
    },

    'if NACK TTL is refused, a successor has the group and the options of its job' => function () use ($doOne): void {
        $shown = '+queue +q +ttl :9 +retry :7 +repl :1 +priority :5 +max-tries :3 +backoff-base :2 +backoff-max :4 '
            . '+keep :600 +group +ann';
        $node = new Scripted([
            '/^GETJOB/' => "*1\r\n*9\r\n+q\r\n+D-05a0\r\n+x\r\n+token\r\n:7\r\n+tries\r\n:1\r\n+kicks\r\n:0",
            '/^SHOW/' => strtr("*20 $shown", [' ' => "\r\n"]),
            '/^NACK/' => '-ERR refused',
            '/^ADDJOB/' => '+id',
            '/^ACKJOB/' => ':1',
        ]);
        $doOne(new Client([$node->address], log: new NullLogger()), 'q', fn () => throw new Postpone(100));
        Check::same([
            'ADDJOB q x 5000 GROUP ann DELAY 100 RETRY 7 TTL 86500 PRIORITY 5 MAXTRIES 2 BACKOFF 2 4 REPLICATE 1 '
                . 'SYNC 1 KEEP 600 UNIQUE D-05a0:0:successor FOR 3600 FOLLOWUP',
            'ACKJOB D-05a0:7',
        ], array_values(preg_grep('/^(ADD|ACK)JOB/', $node->commands->lines())));
    },

    'an outage is not taken for a queue without settings' => function () use ($with): void {
        $broker = $with('ORDERED');
        $client = new Client([$broker->address], log: new NullLogger());
        $broker->stop();
        Check::same([], $client->queueSettings('default'));
        $broker->start();
        $broker->do('QSET', 'default', 'ORDERED');
        Check::same(1, $client->queueSettings('default')['ordered']);
    },

    'Laravel sets the group' => function () use ($with, $connect): void {
        $broker = $with('ORDERED');
        [$queue, $step] = [$connect($broker), fn (?string $account): Step => new Step('', 'a', account: $account)];
        Check::same('ann', $broker->show($queue->push($step('ann')), 'group'));
        Check::same('7', $broker->show($queue->push($step('ann')->onGroup(7)), 'group'));
        Check::same(null, $broker->show($queue->push($step(null)), 'group'));
        Check::throws(InvalidArgumentException::class, fn () => $queue->push($step(null)->onGroup([])));
        Check::throws(Refused::class, fn () => $queue->later(60, $step('ann')));
    },

    'Laravel keeps the group in releases, chains and queue:retry' => function () use ($with, $connect): void {
        $broker = $with('FAIR');
        $queue = $connect($broker);
        $queue->push(new Step('', 'a', account: 'ann'));
        $queue->pop()->release(0);
        $job = $queue->pop();
        Check::same('ann', $broker->show($queue->push(new Step('', 'next')), 'group'));
        Check::same('ann', $broker->show($connect($broker)->pushRaw($job->getRawBody()), 'group'));
        $job->releaseGroup(60);
        Check::same(null, $queue->pop());
        Check::same(null, $broker->show($queue->push(new Step('', 'other')), 'group'));
    },

    'Laravel follows the defaults of the queue' => function () use ($with, $connect): void {
        $broker = $with('TTL', 600, 'RETRY', 7, 'MAXTRIES', 2);
        $queue = $connect($broker);
        $id = $queue->push('a');
        Check::same([7, 2], [$broker->show($id, 'retry'), $broker->show($id, 'max-tries')]);
        Check::same(true, $broker->show($id, 'ttl') <= 600);
        $id = $connect($broker, ['retry_after' => 20])->push(new Step('', 'with tries'));
        Check::same([20, 0], [$broker->show($id, 'retry'), $broker->show($id, 'max-tries')]);
    },

    'Laravel keeps the order through failures' => function () use ($connect, $start, $steps): void {
        $nodes = Broker::cluster(3);
        $nodes[0]->do('QSET', 'default', 'ORDERED');
        [$queue, $record, $workers] = [$connect($nodes[0]), new Record(), array_map($start, $nodes)];
        foreach (['a' => 0, 'b' => 2, 'c' => 9, 'd' => 0] as $name => $failures) {
            $queue->push(new Step($record->file, $name, $failures, 'ann'));
            $queue->push(new Step($record->file, $name, $failures, 'bob'));
        }
        foreach (['ann', 'bob'] as $group) {
            Check::until('the last job has run', fn (): bool => $record->has("$group d1"), 30);
            Check::same('a1 b1 b2 b3 c1 c2 c3 d1', $steps($record, $group));
        }
    },
];
