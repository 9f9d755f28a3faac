<?php

declare(strict_types=1);

use Disqo\Laravel\DisqoQueue;
use Disqo\Tests\Broker;
use Disqo\Tests\Check;
use Disqo\Tests\Process;
use Disqo\Tests\Record;
use Disqo\Tests\Task;

$app = require __DIR__ . '/laravel.php';
$connect = fn (Broker $broker, array $more = []): DisqoQueue =>
    $app(['nodes' => $broker->address] + $more)->make('queue')->connection();
$start = function (Broker $broker, string $queues = 'default', array $more = []): Process {
    $settings = json_encode(['nodes' => $broker->address] + $more);
    return Process::php('laravel-worker.php', "$broker->folder/workers", $settings, $queues);
};

return [
    'tries, backoff and failed' => function () use ($connect, $start): void {
        [$broker] = Broker::cluster(1);
        [$queue, $record] = [$connect($broker), new Record()];
        $queue->push(new Task($record->file, 'a', failures: 2, tries: 3, backoff: [1, 2]));
        $queue->push(new Task($record->file, 'b', failures: 9, tries: 2));
        $began = microtime(true);
        $worker = $start($broker);
        Check::until('both tasks are over', fn (): bool => $record->has('end a') && $record->has('failed b not yet'));
        Check::same(true, microtime(true) - $began >= 3);
        foreach (['begin a 1', 'begin a 2', 'begin a 3', 'begin b 1', 'begin b 2'] as $line) {
            Check::same(1, $record->count($line));
        }
        Check::same(0, $record->count('begin b 3'));
        Check::until('no job is left', fn (): bool => $queue->size() === 0);
    },

    'delays, also of years' => function () use ($connect, $start): void {
        [$broker] = Broker::cluster(1);
        [$queue, $record] = [$connect($broker, ['ttl' => 600]), new Record()];
        Check::same(null, $queue->pop()); // the broker counts delayed jobs from the first worker on
        $queue->later(new DateTime('+100 years'), new Task($record->file, 'late'));
        $queue->later(new DateInterval('P3Y'), new Task($record->file, 'later'));
        Check::same([2, 2, 0], [$queue->size(), $queue->delayedSize(), $queue->pendingSize()]);
        $began = microtime(true);
        $queue->later(2, new Task($record->file, 'soon'));
        $worker = $start($broker);
        Check::until('the first task is done', fn (): bool => $record->has('end soon'));
        Check::same(['begin soon 1', 'end soon'], $record->lines());
        Check::same(true, microtime(true) - $began >= 1);
        Check::until('the others wait', fn (): bool => $queue->size() === 2);
    },

    'queues in order' => function () use ($connect, $start): void {
        [$broker] = Broker::cluster(1);
        [$queue, $record] = [$connect($broker), new Record()];
        $queue->pushOn('low', new Task($record->file, 'c'));
        $queue->bulk([new Task($record->file, 'a'), new Task($record->file, 'b')], '', 'high');
        $worker = $start($broker, 'high,low');
        Check::until('all are done', fn (): bool => $record->has('end c'));
        Check::same(['begin a 1', 'begin b 1', 'begin c 1'], array_values(preg_grep('/^begin/', $record->lines())));
    },

    'size and clear' => function () use ($connect): void {
        [$broker] = Broker::cluster(1);
        $queue = $connect($broker);
        Check::same([0, null], [$queue->size('len'), $queue->creationTimeOfOldestPendingJob('len')]);
        array_map(fn (string $body): string => $queue->pushRaw($body, 'len'), ['1', '2', '3']);
        $queue->pushRaw('4', 'len', ['delay' => 100]);
        $job = $queue->pop('len');
        Check::same(['1', 1, 'len', 'disqo'], [
            $job->getRawBody(), $job->attempts(), $job->getQueue(), $job->getConnectionName(),
        ]);
        Check::same([4, 2, 1, 1], [
            $queue->size('len'), $queue->pendingSize('len'), $queue->delayedSize('len'), $queue->reservedSize('len'),
        ]);
        Check::same(4, $queue->clear('len'));
        Check::same(0, $queue->size('len'));
        Check::same(null, $queue->pop('len'));
    },

    'a released job comes again, and counts its attempts' => function () use ($connect): void {
        [$broker] = Broker::cluster(1);
        $queue = $connect($broker, ['block_for' => 5]);
        $id = $queue->pushRaw('x');
        $queue->pop()->release();
        $job = $queue->pop();
        Check::same(2, $job->attempts());
        $job->release(600);
        Check::same(1, $queue->delayedSize());
        $broker->do('ENQUEUE', $id);
        $queue->pop()->delete();
        Check::same(0, $queue->size());
    },

    'a killed worker: the task runs on another one' => function () use ($connect, $start): void {
        [$broker] = Broker::cluster(1);
        [$queue, $record] = [$connect($broker), new Record()];
        $queue->push(new Task($record->file, 'a', tries: 2, awaits: 'begin a 2'));
        $first = $start($broker);
        Check::until('the task runs', fn (): bool => $record->has('begin a 1'));
        $first->end(SIGKILL);
        $second = $start($broker);
        Check::until('the task is done', fn (): bool => $record->has('end a'));
        Check::same(['begin a 1', 'begin a 2', 'end a'], $record->lines());
    },

    'a timeout is an attempt' => function () use ($connect, $start): void {
        [$broker] = Broker::cluster(1);
        [$queue, $record] = [$connect($broker, ['block_for' => 30]), new Record()];
        $queue->push(new Task($record->file, 'a', seconds: 60, tries: 2, timeout: 1));
        $worker = $start($broker);
        Check::until('the worker has ended itself', fn (): bool => !$worker->isRunning());
        Check::same(2, $queue->pop()->attempts());
    },

    'a timeout in the last try of MAXTRIES calls failed()' => function () use ($connect): void {
        [$broker] = Broker::cluster(1);
        $broker->do('QSET', 'default', 'MAXTRIES', 1);
        $record = new Record();
        $id = $connect($broker)->push(new Task($record->file, 'a', seconds: 60, tries: null, timeout: 1));
        $settings = json_encode(['nodes' => $broker->address]);
        $worker = Process::php('laravel-worker.php', "$broker->folder/workers", $settings, 'default', '9');
        Check::until('the worker has ended itself', fn (): bool => !$worker->isRunning());
        Check::same(['dead', 1], [$broker->show($id, 'state'), count(preg_grep('/^failed a/', $record->lines()))]);
    },

    'a payload that cannot be decoded is kept as a dead job' => function () use ($connect, $start): void {
        [$broker] = Broker::cluster(1);
        $ids = array_map($connect($broker)->pushRaw(...), ['{"job":', '"text"', '{}']);
        $worker = $start($broker);
        foreach ($ids as $id) {
            Check::until('the job is dead', fn (): bool => $broker->show($id, 'state') === 'dead');
        }
    },

    'a task longer than RETRY runs once' => Check::withShortLease(function (int $lease) use ($connect, $start): void {
        [$broker] = Broker::cluster(1);
        [$queue, $record] = [$connect($broker, ['retry_after' => $lease]), new Record()];
        $queue->push(new Task($record->file, 'a', seconds: 3 * $lease));
        $workers = [$start($broker), $start($broker)];
        Check::until('no job is left', fn (): bool => $queue->size() === 0);
        Check::same(['begin a 1', 'end a'], $record->lines());
    }),

    'a restarted broker needs no restarted worker' => function () use ($connect, $start): void {
        [$broker] = Broker::cluster(1);
        [$queue, $record] = [$connect($broker), new Record()];
        $queue->push(new Task($record->file, 'a', awaits: 'restarted'));
        $worker = $start($broker);
        Check::until('the task runs', fn (): bool => $record->has('begin a 1'));
        $broker->stop();
        $broker->start();
        Record::add($record->file, 'restarted');
        Check::until('the task is done', fn (): bool => $record->has('end a'));
        $queue->push(new Task($record->file, 'b'));
        Check::until('the next task is done', fn (): bool => $record->has('end b'));
        Check::same(['begin a 1', 'restarted', 'end a', 'begin b 1', 'end b'], $record->lines());
        Check::same(true, $worker->isRunning());
    },

    'a worker gets jobs of other nodes, with their attempts' => function () use ($connect, $start): void {
        $nodes = Broker::cluster(3);
        $record = new Record();
        $worker = $start($nodes[1]);
        $connect($nodes[0])->push(new Task($record->file, 'a', failures: 1, tries: 2, backoff: [1]));
        Check::until('the task is done', fn (): bool => $record->has('end a'));
        $nodes[1]->stop();
        $connect($nodes[2])->push(new Task($record->file, 'b'));
        Check::until('the next task is done', fn (): bool => $record->has('end b'));
        Check::same(['begin a 1', 'begin a 2', 'end a', 'begin b 1', 'end b'], $record->lines());
    },
];
