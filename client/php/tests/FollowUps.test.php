<?php

/** Follow-ups of Laravel's jobs that the broker does not take at once. The workers run in this process. */

declare(strict_types=1);

use Disqo\Tests\Batches;
use Disqo\Tests\Broker;
use Disqo\Tests\Check;
use Disqo\Tests\Lines;
use Disqo\Tests\Link;
use Disqo\Tests\Reporter;
use Disqo\Tests\Scripted;
use Illuminate\Bus\BatchRepository;
use Illuminate\Container\Container;
use Illuminate\Queue\Events\JobProcessed;
use Illuminate\Queue\Worker;
use Illuminate\Queue\WorkerOptions;

require_once __DIR__ . '/dispatch.php';

$app = require __DIR__ . '/laravel.php';

// Starts an application anew, so that it remembers nothing.
$boot = function (Broker|Scripted $node) use ($app): Container {
    $site = $app(['nodes' => $node->address]);
    $site->instance('log', new Lines());
    $other = ['driver' => 'disqo', 'nodes' => $node->address, 'prefix' => 'o:'];
    $site->make('config')->set('queue.connections.other', $other);
    return $site;
};
$start = function (string ...$paused) use ($boot): Broker {
    [$broker] = Broker::cluster(1);
    array_map(fn (string $queue) => $broker->do('PAUSE', $queue, 'in'), $paused);
    Link::$runs = [];
    $boot($broker);
    return $broker;
};
$worker = function (): Worker {
    $site = Container::getInstance();
    return new Worker($site->make('queue'), $site->make('events'), new Reporter(), fn (): bool => false);
};
$work = fn () => $worker()->runNextJob('disqo', 'default,next', new WorkerOptions(sleep: 0));

// Works until a job has run. It cuts the delays of the other jobs short.
$finish = function (Broker $broker, string $name) use ($work): void {
    Check::until("$name has run", function () use ($broker, $name, $work): bool {
        array_map(fn (string $id) => $broker->do('ENQUEUE', $id), $broker->do('JSCAN', 'BUSYLOOP')[1]);
        $work();
        return in_array($name, Link::$runs, true);
    });
};
$chain = fn (): Link => (new Link('first'))->chain([(new Link('second'))->onQueue('next')]);
$batch = function (): Batches {
    $then = fn () => dispatch((new Link('then'))->onQueue('next'));
    return Container::getInstance()->instance(BatchRepository::class, new Batches($then));
};

return [
    'a chain into a paused queue holds up no job, and outlasts its worker' => function () use (
        $start,
        $boot,
        $work,
        $finish,
        $chain,
    ): void {
        $broker = $start('next');
        array_map('dispatch', [$chain(), new Link('beside')]);
        $broker->do('PAUSE', 'default', 'in');
        array_map(fn () => $work(), range(1, 3));
        Check::same(['first', 'beside'], Link::$runs);
        $boot($broker);
        $broker->do('PAUSE', 'next', 'none');
        $finish($broker, 'second');
        Check::same([['first', 'beside', 'second'], []], [Link::$runs, $broker->do('JSCAN', 'BUSYLOOP')[1]]);
    },

    'a step keeps its connection, its delay and its key' => function () use ($start, $work): void {
        $broker = $start('o:next');
        $second = (new Link('second'))->onConnection('other')->onQueue('next')->delay(9000);
        dispatch((new Link('first'))->chain([$second]));
        $work();
        $broker->do('PAUSE', 'o:next', 'none');
        $work();
        [$id] = $broker->do('JSCAN', 'BUSYLOOP')[1];
        Check::same(['o:next', true], [$broker->show($id, 'queue'), $broker->show($id, 'delay') > 8000]);
        $key = $broker->show($id, 'unique');
        $broker->do('ACKJOB', $id);
        Check::same($id, $broker->do('ADDJOB', 'o:next', 'x', 0, 'UNIQUE', $key));
    },

    'a step that is refused for good leaves a dead job, which KICK continues' => function () use (
        $start,
        $work,
        $finish,
        $chain,
    ): void {
        $broker = $start('next');
        dispatch($chain());
        $work();
        $broker->do('PAUSE', 'next', 'none');
        $broker->do('ACL', 'SETUSER', 'default', '-addjob');
        $work();
        $broker->do('ACL', 'SETUSER', 'default', '+addjob');
        Check::same(1, $broker->do('KICK', 'default'));
        $finish($broker, 'second');
        Check::same(['first', 'second'], Link::$runs);
    },

    'the callback of a batch dispatches into a paused queue' => function () use ($start, $work, $finish, $batch): void {
        $broker = $start('next');
        $batches = $batch();
        dispatch((new Link('last'))->withBatchId('b'));
        $work();
        $broker->do('PAUSE', 'next', 'none');
        $finish($broker, 'then');
        Check::same([['last', 'then'], 0], [Link::$runs, $batches->pending]);
    },

    'a full broker gives the last job back to its batch' => function () use ($start, $work, $finish, $batch): void {
        $broker = $start();
        $batches = $batch();
        dispatch((new Link('last'))->withBatchId('b'));
        $broker->do('CONFIG', 'SET', 'maxmemory', 1);
        $work();
        Check::same([1, 1], [$batches->pending, count(preg_grep('/"total_jobs" - 1/', $batches->updates()))]);
        $broker->do('CONFIG', 'SET', 'maxmemory', '1gb');
        $finish($broker, 'then');
        Check::same([['last', 'last', 'then'], 0], [Link::$runs, $batches->pending]);
    },

    'only the first step that a full broker refuses waits' => function () use ($start, $work, $chain): void {
        $broker = $start();
        array_map('dispatch', [$chain(), $chain()]);
        $broker->do('CONFIG', 'SET', 'maxmemory', 1);
        $work();
        $log = Container::getInstance()->make('log');
        $log->messages = [];
        $work();
        Check::same([['first', 'first'], []], [Link::$runs, preg_grep('/cannot be added yet/', $log->messages)]);
    },

    'failed() dispatches into a paused queue' => function () use ($start, $boot, $work, $finish): void {
        $broker = $start('next');
        $broker->do('QSET', 'default', 'ORDERED');
        array_map('dispatch', [new Link('bad'), new Link('beside')]);
        $work();
        $boot($broker);
        $work();
        dispatch(new Link('later'));
        Check::until('the queue goes on', fn (): bool => $work() ?? in_array('later', Link::$runs, true));
        $broker->do('PAUSE', 'next', 'none');
        $finish($broker, 'alarm');
        Check::same(['bad', 'beside', 'later', 'alarm'], Link::$runs);
    },

    'failed() dispatches into a full broker, and the worker goes on' => function () use ($start, $worker): void {
        $broker = $start();
        array_map('dispatch', [new Link('bad'), new Link('beside')]);
        $broker->do('CONFIG', 'SET', 'maxmemory', 1);
        $relief = fn () => $broker->do('CONFIG', 'SET', 'maxmemory', '1gb');
        Container::getInstance()->make('events')->listen(JobProcessed::class, $relief);
        $wasAsync = pcntl_async_signals();
        $worker()->daemon('disqo', 'default', new WorkerOptions(memory: 9999, sleep: 0, maxJobs: 2));
        array_map(fn (int $signal) => pcntl_signal($signal, SIG_DFL), [SIGTERM, SIGALRM, SIGUSR2, SIGCONT]);
        pcntl_async_signals($wasAsync);
        Check::same([['bad', 'beside'], 1], [Link::$runs, $broker->do('QLEN', 'next')]);
    },

    'only a key that deliveries share is reserved for an hour' => function () use ($start, $boot, $work, $chain): void {
        $broker = $start();
        array_map('dispatch', [$chain(), new Link('bad')]);
        $delivery = fn (array $job): string =>
            "*1\r\n*9\r\n+default\r\n+id1\r\n\$" . strlen($job[2]) . "\r\n$job[2]\r\n+tries\r\n:0\r\n+token\r\n:7\r\n+kicks\r\n:0";
        $node = new Scripted([
            '/^GETJOB/' => array_map($delivery, $broker->do('GETJOB', 'COUNT', 2, 'FROM', 'default')),
            '/^ADDJOB/' => '+id3',
            '/^ACKJOB/' => ':1',
            '/^WORKING/' => ':300',
        ]);
        $boot($node);
        array_map(fn () => $work(), [1, 2]);
        $times = preg_filter('/^ADDJOB .* FOR (\d+).*/', '$1', $node->commands->lines());
        Check::same(['3600', '30'], array_values($times));
    },
];
