<?php

/** A worker that nobody watches: handlers that ignore Stopped or block, logs, memory and freezes. */

declare(strict_types=1);

use Disqo\Client;
use Disqo\Clock;
use Disqo\Job;
use Disqo\Log;
use Disqo\Postpone;
use Disqo\Stop;
use Disqo\Tests\Broker;
use Disqo\Tests\Check;
use Disqo\Tests\Process;
use Disqo\Tests\Record;
use Disqo\Tests\Reporter;
use Disqo\Tests\Tap;
use Disqo\Tests\Task;
use Disqo\Worker;
use Illuminate\Queue\Events\JobProcessing;
use Illuminate\Queue\Worker as LaravelWorker;
use Illuminate\Queue\WorkerOptions;
use Psr\Log\NullLogger;

// Returns a worker whose handler has begun a job, and the job's id.
$running = function (Broker $broker, string $queue, string $body, int $stopTime, string $held = ''): array {
    $id = $broker->do('ADDJOB', $queue, $body, 0, 'MAXTRIES', 1);
    $record = new Record();
    $log = "$broker->folder/$queue.log";
    $worker = Process::php('worker.php', $log, $broker->address, $queue, $record->file, "$stopTime", $held);
    $line = $body === 'hook' ? 'done ok' : "begin $body";
    Check::until('the job runs', fn (): bool => $record->has($line) && $worker->sleeps());
    return [$worker, $id, $record];
};
$says = fn (Process $worker, string $text) =>
    Check::until("the log has: $text", fn (): bool => str_contains(file_get_contents($worker->log), $text));
$ends = fn (Process $worker) => Check::until('the worker has ended', fn (): bool => !$worker->isRunning());

// Returns what an action writes to PHP's error log.
$errorLog = function (Closure $action): array {
    $record = new Record();
    $before = ini_set('error_log', $record->file);
    try {
        $action();
    } finally {
        ini_set('error_log', $before);
    }
    return $record->lines();
};

return [
    // The workers run at the same time, because each takes some seconds.
    'a stop ends, whatever the handler or hook does' => function () use ($running, $says, $ends): void {
        [$broker] = Broker::cluster(1);
        $stuck = $running($broker, 'limited', 'read', 600);
        $hook = $running($broker, 'hook', 'hook', 1);
        $hook[0]->signal(SIGTERM);
        $runs = [];
        foreach ([['ignore', ''], ['later', ''], ['read', ''], ['read', 'held']] as [$body, $held]) {
            $runs[] = $run = $running($broker, "$body$held", $body, 1, $held);
            $body === 'read' ? $run[0]->signalWithKeeper(SIGTERM) : $run[0]->signal(SIGTERM);
        }
        $says($stuck[0], "cannot work any more: restart it {\"id\":\"$stuck[1]\",\"queue\":\"limited\"");
        $stuck[0]->signalWithKeeper(SIGTERM);
        foreach ($runs as [$worker, $id]) {
            $says($worker, "waits up to 1 s for 1 running job; press Ctrl-C again to stop now {\"id\":\"$id\"");
            $ends($worker);
            $says($worker, 'the worker stops, but its handler or hook');
            Check::same(['queued', 0], [$broker->show($id, 'state'), $broker->show($id, 'tries')]);
        }
        array_map($ends, [$hook[0], $stuck[0]]);
        Check::same('dead', $broker->show($stuck[1], 'state'));
    },

    'a second Ctrl-C ends the wait' => function () use ($running, $says, $ends): void {
        [$broker] = Broker::cluster(1);
        $runs = array_map(fn (string $body): array => $running($broker, $body, $body, 600), ['ignore', 'read']);
        foreach ($runs as [$worker]) {
            $worker->signalWithKeeper(SIGINT);
            $says($worker, 'press Ctrl-C again');
            $first = Clock::now();
            Check::until('a SIGINT is no copy of the first one', fn (): bool => Clock::now() > $first + 0.1);
            $worker->signalWithKeeper(SIGINT);
        }
        foreach ($runs as [$worker, $id]) {
            $ends($worker);
            Check::same(['queued', 0], [$broker->show($id, 'state'), $broker->show($id, 'tries')]);
        }
    },

    'only a later SIGINT ends the wait' => function (): void {
        $stop = new Stop(30);
        Check::same(false, $stop->isHurriedBy(SIGINT));
        $stop->begunAt = Clock::now() + 600;
        Check::same(false, $stop->isHurriedBy(SIGINT));
        $stop->begunAt = Clock::now() - 1;
        Check::same([false, true], [$stop->isHurriedBy(SIGTERM), $stop->isHurriedBy(SIGINT)]);
    },

    'a worker keeps no job that has ended' => function (): void {
        [$broker] = Broker::cluster(1);
        $client = new Client([$broker->address]);
        $client->addMany('q', ['fails', 'waits', 'hangs'], maxTries: 1);
        $objects = [];
        $handle = function (Job $job) use (&$objects, &$worker): void {
            try {
                $job->body === 'hangs' && Check::until('the time limit is over', fn (): bool => false);
                throw $job->body === 'fails' ? new LogicException() : new Postpone(600);
            } catch (Throwable $e) {
                array_push($objects, WeakReference::create($job), WeakReference::create($e)) < 6 || $worker->stop();
                throw $e;
            }
        };
        ($worker = new Worker($client, ['q'], $handle, log: new NullLogger(), timeLimit: 1))->run();
        Check::same(array_fill(0, 6, null), array_map(fn (WeakReference $object): ?object => $object->get(), $objects));
    },

    'Laravel: a job that has failed is freed without the cycle collector' => function () use ($errorLog): void {
        [$broker] = Broker::cluster(1);
        $app = (require __DIR__ . '/laravel.php')(['nodes' => $broker->address]);
        $worker = new LaravelWorker($app->make('queue'), $app->make('events'), new Reporter(), fn (): bool => false);
        $app->make('events')->listen(JobProcessing::class, function (JobProcessing $event) use (&$jobs): void {
            $jobs[] = WeakReference::create($event->job);
        });
        $record = new Record();
        $app->make('queue')->push(new Task($record->file, 'a', failures: 2, tries: 2));
        $before = ini_set('zend.exception_ignore_args', '0'); // PHP's default, with which a trace refers to the job
        try {
            $run = fn () => $worker->runNextJob('disqo', 'default', new WorkerOptions(sleep: 0));
            $errorLog(fn (): array => [$run(), $run()]);
            $app->make('queue')->push(new Task($record->file, 'b')); // Laravel's bus keeps the last job of any driver
            $run();
            $isAlive = fn (WeakReference $job): bool => $job->get() !== null;
            Check::same([true, false, false], [$record->has('end b'), $isAlive($jobs[0]), $isAlive($jobs[1])]);
        } finally {
            ini_set('zend.exception_ignore_args', $before);
        }
    },

    'names stay text in the log' => function () use ($errorLog): void {
        $name = "größe %s {id}\nforged\e[31m\u{85}\x7f";
        $shown = 'größe %s {id}\nforged\u001b[31m\u0085\u007f';
        $logger = new class () extends NullLogger {
            public array $context = [];

            public function log($level, $message, array $context = []): void
            {
                $this->context = $context;
            }
        };
        (new Log($logger))->error('a job failed', ['queue' => $name]);
        Check::same(['queue' => $shown], $logger->context);
        [$line] = $errorLog(fn () => (new Log(null))->error('a job failed', ['queue' => $name]));
        Check::same(true, str_ends_with($line, "{\"queue\":\"$shown\"}"));
    },

    'a broken logger hides no line' => function () use ($errorLog): void {
        $logger = new class () extends NullLogger {
            public function log($level, $message, array $context = []): void
            {
                throw new RuntimeException('read-only');
            }
        };
        [$line] = $errorLog(fn () => (new Log($logger))->error('a job failed', [], new LogicException()));
        Check::same(true, str_ends_with($line, 'disqo: a job failed {"logger":"read-only"}'));
    },

    'a connection is not used after a freeze' => function (): void {
        [$broker] = Broker::cluster(1);
        $tap = new Tap($broker->address);
        $client = new Client([$tap->address], discover: false);
        $client->add('q', 'x');
        foreach (['repliedAt', 'repliedAtByWall'] as $clock) {
            [$node] = (fn (): array => $this->nodes->inOrder())->call($client);
            $connection = (fn (): object => $this->connection)->call($node);
            (fn () => $this->$clock -= 31)->call($connection);
            $tap->newWrites();
            $client->add('q', 'x');
            Check::same('HELLO CLIENT', $tap->newWrites()[0]);
        }
    },
];
