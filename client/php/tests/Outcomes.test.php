<?php

/** What the broker learns about each way in which a job ends or comes again. The workers run in this process. */

declare(strict_types=1);

use Disqo\Client;
use Disqo\Fail;
use Disqo\Job;
use Disqo\Laravel\DisqoQueue;
use Disqo\Refused;
use Disqo\Retry;
use Disqo\Tests\Broker;
use Disqo\Tests\Call;
use Disqo\Tests\Check;
use Disqo\Tests\Customer;
use Disqo\Tests\Lines;
use Disqo\Tests\Record;
use Disqo\Tests\Process;
use Disqo\Tests\Reporter;
use Disqo\Tests\Task;
use Illuminate\Broadcasting\BroadcastEvent;
use Illuminate\Cache;
use Illuminate\Container\Container;
use Illuminate\Contracts\Cache\Repository as CacheContract;
use Illuminate\Events\CallQueuedListener;
use Illuminate\Mail\SendQueuedMailable;
use Illuminate\Notifications\SendQueuedNotifications;
use Illuminate\Queue\Events\JobFailed;
use Illuminate\Queue\Middleware\ThrottlesExceptions;
use Illuminate\Queue\Middleware\WithoutOverlapping;
use Illuminate\Queue\Worker;
use Illuminate\Queue\WorkerOptions;

require_once 'Illuminate/Cache/autoload.php';
require_once 'Illuminate/Notifications/autoload.php';
require_once __DIR__ . '/dispatch.php';

$app = require __DIR__ . '/laravel.php';

/** @return array{Broker, DisqoQueue} */
$with = function (string|int ...$settings) use ($app): array {
    [$broker] = Broker::cluster(1);
    $broker->do('QSET', ...$settings);
    return [$broker, $app(['nodes' => $broker->address])->make('queue')->connection()];
};

// One round of queue:work.
$work = function (Closure $handler, string $queues = 'default', ?WorkerOptions $options = null): void {
    Call::$handler = $handler;
    $app = Container::getInstance();
    $worker = new Worker($app->make('queue'), $app->make('events'), new Reporter(), fn (): bool => false);
    $app->instance('queue.worker', $worker);
    $worker->runNextJob('disqo', $queues, $options ?? new WorkerOptions(sleep: 0, maxTries: 9));
};
$throw = fn () => throw new LogicException('no');
$release = fn (Call $job) => $job->release();

return [
    'only failures count' => function () use ($with, $work, $throw, $release): void {
        [$broker, $queue] = $with('*', 'BREAKER', 1, 600, 'KEEP', 600);
        $cache = $queue->getContainer()->instance(CacheContract::class, new Cache\Repository(new Cache\ArrayStore()));
        $cache->lock((new WithoutOverlapping())->getLockKey(new Call()))->get();
        $cases = [ // handler, middleware, --tries, state, whether it is a failure
            'success' => [fn () => null, [], 2, 'done', false],
            'delete' => [fn (Call $job) => $job->delete(), [], 2, 'done', false],
            'exception' => [$throw, [], 2, 'queued', true],
            'last exception' => [$throw, [], 1, 'failed', true],
            'fail' => [fn (Call $job) => $job->fail(new LogicException('no')), [], 2, 'failed', true],
            'release' => [$release, [], 2, 'queued', false],
            'locked' => [$throw, [new WithoutOverlapping()], 2, 'queued', false],
            'caught' => [$throw, [new ThrottlesExceptions(1)], 2, 'queued', true],
            'throttled after that' => [$throw, [new ThrottlesExceptions(1)], 2, 'active', false],
        ];
        foreach ($cases as $name => [$handler, $middleware, $tries, $state, $fails]) {
            $id = $queue->pushOn($name, (new Call())->through($middleware));
            $queue->pushOn($name, new Call());
            $work($handler, $name, new WorkerOptions(maxTries: $tries));
            Check::same([$name, $state, $fails ? 'LogicException: no' : '', $fails], [
                $name,
                $broker->show($id, 'outcome') ?? $broker->show($id, 'state'),
                (string) strtok((string) $broker->show($id, 'reason'), "\n"),
                !$broker->do('GETJOB', 'NOHANG', 'FROM', $name),
            ]);
            Check::same($fails, str_contains((string) $broker->show($id, 'reason'), 'LogicException at ' . __FILE__));
        }
    },

    'only a wait without a bound gives up its place' => function () use ($with, $work, $throw, $release): void {
        [$broker, $queue] = $with('*', 'ORDERED');
        foreach ([[$release, 3, 0], [$release, 0, 1], [$throw, 0, 0]] as $n => [$handler, $tries, $next]) {
            $ids = [$queue->pushOn("q$n", new Call()), $queue->pushOn("q$n", new Call())];
            $work($handler, "q$n", new WorkerOptions(maxTries: $tries));
            Check::same($ids[$next], $queue->pop("q$n")->getJobId());
        }
    },

    'a job that MAXTRIES ends fails once in Laravel' => function () use ($app, $with, $work, $throw): void {
        [$broker] = $with('*', 'KEEP', 600);
        $cases = [ // right, MAXTRIES after the push, middleware, $tries, --tries, attempts, state
            'exception' => ['+show', 2, [], null, 9, 2, 'dead'],
            'unlimited' => ['+show', 2, [], null, 0, 2, 'dead'],
            'caught' => ['+show', 2, [new ThrottlesExceptions()], null, 9, 2, 'dead'],
            'lowered' => ['+show', 1, [], null, 9, 2, 'dead'],
            'raised' => ['+show', 5, [], null, 9, 2, 'dead'],
            'limited user' => ['-show', 2, [], null, 9, 2, 'dead'],
            'equal' => ['+show', 2, [], null, 2, 2, 'failed'],
            'own tries' => ['-show', 2, [], 3, 9, 3, 'failed'],
        ];
        $settings = ['nodes' => $broker->address, 'user' => 'ann', 'password' => 'secret'];
        foreach ($cases as $name => [$right, $later, $middleware, $own, $tries, $attempts, $state]) {
            $broker->do('ACL', 'SETUSER', 'ann', 'on', '>secret', '~*', '+@produce', '+@consume', $right);
            $broker->do('QSET', $name, 'MAXTRIES', 2, 'KEEP', 600);
            $record = new Record();
            $task = (new Task($record->file, 'a', failures: 99, tries: $own))->through($middleware);
            $id = $app($settings)->make('queue')->connection()->pushOn($name, $task);
            $broker->do('QSET', $name, 'MAXTRIES', $later);
            $site = $app($settings);
            $log = $site->instance('log', new Lines());
            $site->instance(CacheContract::class, new Cache\Repository(new Cache\ArrayStore()));
            $site->make('events')->listen(JobFailed::class, fn () => Record::add($record->file, 'JobFailed'));
            $expected = [];
            for ($round = 0; $round < ($state === 'dead' ? 2 : 1); $round++) {
                $broker->do('KICK', $name);
                foreach (range(1, $attempts) as $attempt) {
                    $work($throw, $name, new WorkerOptions(sleep: 0, maxTries: $tries));
                    $expected[] = "begin a $attempt";
                }
                array_push($expected, 'failed a not yet', 'JobFailed');
            }
            Check::same([$name, $expected, $state, (int) ($state === 'dead')], [
                $name,
                $record->lines(),
                $broker->show($id, 'outcome') ?? $broker->show($id, 'state'),
                count(preg_grep('/MAXTRIES 2/', $log->messages)),
            ]);
        }
    },

    'each KICK gives the attempts again' => function () use ($with, $work, $throw): void {
        [$broker, $queue] = $with('default', 'MAXTRIES', 2);
        $id = $queue->push(new Call());
        $handler = function (Call $job) use (&$attempts, $throw): void {
            $attempts[] = $job->attempts();
            $job->attempts() === 2 ? $job->release() : $throw();
        };
        for ($kicks = 0; $kicks < 3; $kicks++) {
            $attempts = [];
            array_map($work, [$handler, $handler, $handler]);
            Check::same([[1, 2, 3], 1], [$attempts, $broker->do('KICKJOB', $id)]);
        }
    },

    'BACKOFF applies to failures' => function () use ($with, $work, $throw, $release): void {
        [$broker, $queue] = $with('default', 'BACKOFF', 600, 600);
        $id = $queue->push(new Call());
        foreach ([$release, $throw] as $backsOff => $handler) {
            $work($handler);
            Check::same($backsOff, $broker->show($id, 'backing-off'));
        }
    },

    'settings refuse new work, but not the next step of a chain' => function () use ($with, $work): void {
        [$broker, $queue] = $with('default', 'ORDERED', 'MAXJOBS', 1);
        $first = $queue->push((new Call())->chain([(new Call())->delay(600)]));
        $work(fn () => Check::throws(Refused::class, fn () => dispatch(new Call())));
        Check::same([null, null, 1], [$broker->show($first, 'state'), $queue->pop(), $queue->delayedSize()]);
    },

    'a paused queue takes a release, and a step of a chain waits' => function () use ($with, $work, $release): void {
        [$broker, $queue] = $with('default', 'MAXJOBS', 1);
        $id = $queue->push((new Call())->chain([new Call()]));
        $broker->do('PAUSE', 'default', 'in');
        $work($release);
        Check::same(['queued', 0], [$broker->show($id, 'state'), $broker->show($id, 'tries')]);
        $stop = fn () => Container::getInstance()->make('queue.worker')->shouldQuit = true;
        $work($stop, options: new WorkerOptions(sleep: 0, maxTries: 2)); // even its last attempt goes back
        Check::same(['queued', 0], [$broker->show($id, 'state'), $broker->show($id, 'tries')]);
    },

    'a step of a chain does not wait for memory' => function () use ($with, $work): void {
        [$broker, $queue] = $with('default', 'KEEP', 600);
        $id = $queue->push((new Call())->chain([new Call()]));
        $work(fn () => $broker->do('CONFIG', 'SET', 'maxmemory', 1));
        Check::same([1, 0], [$queue->size(), $broker->show($id, 'tries')]);
        Check::same(true, in_array($broker->show($id, 'state'), ['active', 'queued'], true));
    },

    'a release at a full broker uses no try' => function () use ($with, $work, $release): void {
        [$broker, $queue] = $with('default', 'MAXTRIES', 1);
        $id = $queue->push(new Call());
        $broker->do('CONFIG', 'SET', 'maxmemory', 1);
        $work($release);
        Check::same([1, 0], [$queue->size(), $broker->show($id, 'tries')]);
    },

    'a job that is released after delete() waits for memory' => function () use ($with, $work): void {
        [$broker, $queue] = $with('default', 'MAXJOBS', 1);
        $queue->push(new Call());
        $work(function (Call $job) use ($broker): void {
            $job->delete();
            $broker->do('CONFIG', 'SET', 'maxmemory', 1);
            pcntl_async_signals(true);
            pcntl_signal(SIGUSR1, fn () => $broker->do('CONFIG', 'SET', 'maxmemory', '1gb'));
            $relief = new Process(['sh', '-c', 'sleep 1; kill -USR1 ' . getmypid()], "$broker->folder/relief");
            $job->release();
            $relief->end(SIGKILL);
            pcntl_signal(SIGUSR1, SIG_DFL);
        });
        Check::same(1, $queue->size());
    },

    'a second delivery does not add the next step again' => function () use ($with, $work): void {
        [$broker, $queue] = $with('default', 'KEEP', 600);
        $id = $queue->push((new Call())->chain([new Call()]));
        $work(function () use ($broker, $id, $work): void {
            $broker->do('NACK', $id);
            $work(fn () => null);
        });
        Check::same(['finished', 1], [$broker->show($id, 'state'), $broker->do('QLEN', 'default')]);
    },

    'a job that ends because it is lost does not continue its chain' => function () use ($with, $work): void {
        [$broker, $queue] = $with('default', 'RETRY', 3);
        $id = $queue->push((new Call())->chain([new Call()]));
        $work(function (Call $call) use ($broker, $id): void {
            $broker->do('DELJOB', $id);
            Check::until('the loss is known', $call->job->isLost(...));
        });
        Check::same(0, $broker->do('QLEN', 'default'));
    },

    'under a rate, a worker waits at the broker instead of sleeping' => function () use ($with, $work): void {
        [$broker, $queue] = $with('high', 'RATE', 10, 1);
        $queue->bulk([new Call(), new Call(), new Call()], '', 'high');
        $handler = function (Call $job) use (&$queues): void {
            $queues[] = $job->job->getQueue();
        };
        array_map(fn () => $work($handler, 'high,low', new WorkerOptions()), range(1, 3));
        Check::same(['high', 'high', 'high'], $queues);
        $work($handler, 'high,low', $options = new WorkerOptions(sleep: 1));
        Check::same(0, $options->sleep);
        $queue->pop();
        Check::same(1, $options->sleep);
    },

    'listeners, mail, notifications and broadcasts keep their group' => function () use ($with): void {
        [$broker, $queue] = $with('default', 'FAIR');
        $jobs = [
            new CallQueuedListener(Customer::class, 'handle', ['bob']),
            new CallQueuedListener(Call::class, 'handle', []),
            new SendQueuedMailable(new Customer()),
            new SendQueuedNotifications('bob', new Customer(), ['sms']),
            new SendQueuedNotifications('bob', (object) ['messageGroup' => ['mail' => 1, 'sms' => 2]], ['sms']),
            new BroadcastEvent(new Customer()),
        ];
        $groups = array_map(fn (object $job): ?string => $broker->show($queue->push($job), 'group'), $jobs);
        Check::same(['bob', null, 'ann', 'bob by sms', '2', 'ann'], $groups);
    },

    'a plain handler changes its job, and fails it for good' => function () use ($with): void {
        [$broker] = $with('q', 'KEEP', 600);
        $client = new Client([$broker->address]);
        $id = $client->add('q', 'a');
        $worker = new Disqo\Worker($client, ['q'], function (Job $job) use (&$worker): void {
            if (strlen($job->body) < 3) {
                throw new Retry(0, body: "$job->body+", free: $job->body === 'a');
            }
            $worker->stop();
            throw new Fail("$job->body after $job->tries");
        }, log: new Lines());
        $worker->run();
        Check::same('a++ after 1', $client->wait($id)->reason);
    },
];
