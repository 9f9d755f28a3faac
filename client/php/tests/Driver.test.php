<?php

/** The settings and methods of Laravel's Redis driver, without a worker process. */

declare(strict_types=1);

use Disqo\Client;
use Disqo\Laravel\DisqoConnector;
use Disqo\Laravel\DisqoQueue;
use Disqo\Tests\Broker;
use Disqo\Tests\Check;
use Disqo\Tests\Inspected;
use Disqo\Tests\Lines;
use Disqo\Tests\Priority;
use Disqo\Tests\Scripted;
use Disqo\Tests\Task;
use Illuminate\Database\DatabaseTransactionsManager;
use Illuminate\Queue\Events\JobQueued;
use Illuminate\Queue\Jobs\InspectedJob;
use Illuminate\Support\Carbon;

$app = require __DIR__ . '/laravel.php';
$connect = fn (Broker|Scripted $node, array $more = []): DisqoQueue =>
    $app(['nodes' => $node->address] + $more)->make('queue')->connection();
$payload = fn (string $name, array $more = []): string => json_encode(['job' => $name, 'data' => []] + $more);

// One round of queue:work. Returns the name of the job, which it deletes.
$round = function (DisqoQueue $queue, string ...$names): ?string {
    foreach ($names as $name) {
        if ($job = $queue->pop($name)) {
            $job->delete();
            return $job->getName();
        }
    }
    return null;
};

// Returns the queue and the wait of each GETJOB.
$polls = fn (Scripted $node): array =>
    array_values(preg_filter('/^GETJOB WITHTRIES (NOHANG|TIMEOUT \d+) .* FROM (\w+)$/', '$2 $1', $node->commands->lines()));
$aloneAndEmpty = ['/^HELLO/' => "*3\r\n:1\r\n+id\r\n*4\r\n+id\r\n$0\r\n\r\n+1\r\n+1", '/^GETJOB/' => '*-1'];

return [
    'keep' => function () use ($connect, $round, $payload): void {
        [$broker] = Broker::cluster(1);
        $queue = $connect($broker, ['keep' => '600']);
        $id = $queue->pushRaw($payload('a'), 'q');
        $round($queue, 'q');
        Check::same(['finished', 600], [$broker->show($id, 'state'), $broker->show($id, 'keep')]);
        Check::throws(InvalidArgumentException::class, fn () => $connect($broker, ['keep' => '1 hour']));
    },

    'totals cover all nodes, and only the queues with the prefix' => function () use ($connect, $payload): void {
        $nodes = Broker::cluster(2);
        $queue = $connect($nodes[0], ['prefix' => 'shop:', 'discover' => false]);
        array_map(fn (string $name) => $queue->pushRaw($payload('a'), $name), ['a', 'a', 'b', 'c']);
        foreach (['shop:d', 'shop:d', 'blog:a'] as $name) {
            $nodes[1]->do('ADDJOB', $name, $payload('a'), 0, 'REPLICATE', 1, 'DELAY', 600);
        }
        $queue->pop('c');
        Check::until('all jobs are counted', fn (): bool => [6, 3, 2, 1] === [
            $queue->totalSize(), $queue->totalPendingSize(), $queue->totalDelayedSize(), $queue->totalReservedSize(),
        ]);
    },

    'empty queues do not wait' => function () use ($connect, $round, $polls, $aloneAndEmpty): void {
        $node = new Scripted($aloneAndEmpty);
        $round($connect($node), 'a', 'b');
        Check::same(['a NOHANG', 'b NOHANG'], $polls($node));
    },

    'block_for waits for the first queue only' => function () use ($connect, $round, $polls, $aloneAndEmpty): void {
        foreach ([[5, 'a TIMEOUT 5000'], [0, 'a TIMEOUT 60000']] as [$seconds, $first]) {
            $node = new Scripted($aloneAndEmpty);
            $queue = $connect($node, ['block_for' => $seconds]);
            $round($queue, 'a', 'b');
            $round($queue, 'a', 'b');
            $queue->pop('b', 1); // as Laravel 11 asks
            Check::same([$first, 'b NOHANG', $first, 'b NOHANG', 'b NOHANG'], $polls($node));
        }
    },

    'block_for does not hold up the backlog of a later queue' => function () use ($connect, $round, $payload): void {
        [$broker] = Broker::cluster(1);
        $queue = $connect($broker, ['block_for' => 3600]);
        array_map(fn (string $name): string => $queue->pushRaw($payload($name), 'low'), ['1', '2', '3']);
        $queue->pop('low', 1)->delete();
        Check::same(['2', '3'], [$round($queue, 'high', 'low'), $round($queue, 'high', 'low')]);
    },

    'the jobs of another node come in order of priority, without a gap' => function () use ($connect, $round): void {
        // pop() waits only a moment for other nodes, so a busy machine can spoil an attempt.
        Check::until('all jobs come in order', function () use ($connect, $round): bool {
            [$far, $near] = Broker::cluster(2);
            $add = fn (Broker $node, string $name): array => (new Client([$node->address]))
                ->addMany($name, array_fill(0, 30, "{\"job\":\"$name\"}"), replicate: 1);
            array_map($add, [$far, $near, $far], ['a', 'b', 'c']);
            $queue = $connect($near);
            $got = array_map(fn (): ?string => $round($queue, 'empty', 'a', 'b', 'c'), range(1, 90));
            return implode($got) === str_repeat('a', 30) . str_repeat('b', 30) . str_repeat('c', 30);
        });
    },

    'the loss of a node is no attempt' => function () use ($connect, $payload): void {
        [$lost, $other] = Broker::cluster(2);
        $connect($lost, ['retry_after' => 1])->pushRaw($payload('a'));
        Check::until('the copy exists', fn (): bool => $other->do('JSCAN', 'BUSYLOOP')[1] !== []);
        $lost->kill();
        Check::same(1, $connect($other, ['block_for' => 60])->pop()->attempts());
    },

    'a released job goes to the end, with its id and attempts' => function () use ($connect, $payload): void {
        [$broker] = Broker::cluster(1);
        $queue = $connect($broker);
        $id = $queue->pushRaw($payload('a', ['attempts' => 2]));
        $queue->pushRaw($payload('b'));
        $job = $queue->pop();
        $job->release();
        $job->delete(); // too late, as with Redis
        Check::same('b', $queue->pop()->getName());
        $job = $queue->pop();
        Check::same([$id, 4, 2], [$job->getJobId(), $job->attempts(), $queue->size()]);
    },

    'a job that is released again and again begins to wait' => function () use ($connect, $payload): void {
        [$broker] = Broker::cluster(1);
        $queue = $connect($broker);
        $queue->pushRaw($payload('a'));
        for ($attempt = 1; $attempt <= 10; $attempt++) {
            $job = $queue->pop();
            Check::same($attempt, $job->attempts());
            $released = microtime(true);
            $job->release(0);
        }
        Check::until('the job comes again', fn (): bool => $queue->pendingSize() === 1);
        Check::same(true, microtime(true) - $released > 0.9);
    },

    'dates and intervals stand for seconds' => function () use ($connect): void {
        [$broker] = Broker::cluster(1);
        $queue = $connect($broker);
        Carbon::setTestNow(Carbon::now());
        foreach ([Carbon::now()->addHour(), new DateInterval('PT1H'), '3600', 3600.0] as $delay) {
            Check::same(3600, $broker->show($queue->later($delay, 'a'), 'delay'));
            $id = $queue->push('b');
            $queue->pop()->release($delay);
            Check::same(60.0, round($broker->show($id, 'next-requeue-within') / 60_000));
        }
        Check::same(0, $broker->show($queue->later(Carbon::now()->subDay(), 'a'), 'delay'));
        Carbon::setTestNow();
    },

    'bulk keeps the delay of each job' => function () use ($connect): void {
        [$broker] = Broker::cluster(1);
        $queue = $connect($broker);
        $task = fn (mixed $delay): Task => (new Task('', 'a'))->delay($delay);
        $queue->bulk([$task(60), $task(null), $task(new DateTime('+1 hour')), 'a string']);
        Check::same([2, 2], [$queue->pendingSize(), $queue->delayedSize()]);
    },

    'a job outlives its retryUntil and its releases' => function () use ($connect, $payload): void {
        [$broker] = Broker::cluster(1);
        Check::same(true, $broker->show($connect($broker)->push('a', queue: 'other'), 'ttl') > 100 * 365 * 86400);
        $queue = $connect($broker, ['ttl' => 100]);
        $id = $queue->pushRaw($payload('a', ['retryUntil' => time() + 5000]));
        Check::same(true, $broker->show($id, 'ttl') > 5000);
        $queue->pop()->release(9000);
        Check::same([1, true], [$broker->show($id, 'backing-off'), $broker->show($id, 'ttl') > 9000]);
    },

    'a job is released even if its queue takes no new ones' => function () use ($connect, $payload): void {
        [$broker] = Broker::cluster(1);
        $broker->do('ACL', 'SETUSER', 'worker', 'on', '>secret', '~default', '+@all', '-addjob');
        $connect($broker)->pushRaw($payload('a'));
        $queue = $connect($broker, ['user' => 'worker', 'password' => 'secret']);
        $queue->pop()->release();
        Check::same(2, $queue->pop()->attempts());
    },

    'no retry_after makes a job at most once' => function () use ($connect): void {
        [$broker] = Broker::cluster(1);
        foreach ([[null, 60], [0, 1], ['90', 90]] as [$setting, $retry]) {
            Check::same($retry, $broker->show($connect($broker, ['retry_after' => $setting])->push('a'), 'retry'));
        }
    },

    'a handler can ask whether its job is lost' => function () use ($connect): void {
        [$broker] = Broker::cluster(1);
        $queue = $connect($broker);
        $queue->push('a');
        $job = $queue->pop();
        $queue->clear(null);
        Check::until('the loss is known', $job->isLost(...));
    },

    'forwards, enums, prefixes and databases name the queue' => function () use ($connect): void {
        [$broker] = Broker::cluster(1);
        $queue = $connect($broker, ['prefix' => 'staging:', 'database' => '3']);
        $queue->getContainer()->instance('queue.routes', new class { // as QueueRoutes of Laravel 13
            public function forwardedQueue(string $queue, ?string $connection): string
            {
                return [$queue, $connection] === ['high', 'disqo'] ? 'urgent' : $queue;
            }
        });
        Check::same('db3:staging:urgent', $broker->show($queue->pushOn(Priority::High, 'a'), 'queue'));
        Check::same([1, 1], [$queue->size('high'), $queue->size('urgent')]);
        Check::same('high', $queue->pop(Priority::High)->getQueue());
        Check::same(1, $queue->clear(Priority::High));
    },

    'after_commit waits for the transaction, and so does the event' => function () use ($connect): void {
        [$broker] = Broker::cluster(1);
        $queue = $connect($broker, ['after_commit' => true]);
        $transactions = $queue->getContainer()->instance('db.transactions', new DatabaseTransactionsManager());
        $ids = [];
        $queue->getContainer()['events']->listen(JobQueued::class, function (JobQueued $event) use (&$ids): void {
            $ids[] = $event->id;
        });
        $transactions->begin('db', 1);
        $queue->bulk(['a']);
        Check::same([0, []], [$queue->size(), $ids]);
        $transactions->commit('db');
        Check::same([$queue->pop()->getJobId()], $ids);
    },

    'settings without an effect get a warning' => function (): void {
        $warnings = function (array $config, array $redis = []): array {
            (new DisqoConnector($log = new Lines(), $redis))->connect($config);
            return preg_filter('/^disqo: the (setting \w+|prefix).*/', '$1', $log->messages);
        };
        Check::same([], $warnings(['driver' => 'disqo'], ['default' => ['database' => '0']]));
        $ofRedis = ['connection' => 'default', 'migration_batch_size' => 5];
        Check::same(['setting connection', 'setting migration_batch_size'], $warnings($ofRedis));
        $cached = ['keep_place' => null, 'ack_on_return' => false, 'block_for' => 0];
        Check::same(['setting keep_place', 'setting ack_on_return'], $warnings($cached));
        Check::same(['prefix'], $warnings([], ['options' => ['prefix' => 'staging-']]));
        Check::same(['prefix'], $warnings([], ['default' => ['database' => '2']]));
        Check::same([], $warnings(['prefix' => ''], ['options' => ['prefix' => 'staging-']]));
    },

    'a removed setting is an error' => function (): void {
        foreach ([['keep_place', true], ['keep_place', false], ['ack_on_return', true], ['ack_on_return', '1']] as [$name, $value]) {
            $error = Check::throws(InvalidArgumentException::class, fn () => (new DisqoConnector())->connect([$name => $value]));
            Check::same(true, str_contains($error->getMessage(), "no setting $name"));
        }
    },

    'jobs are listed by state, each once' => function () use ($connect, $payload): void {
        class_exists(InspectedJob::class) || class_alias(Inspected::class, InspectedJob::class);
        [$first, $second] = Broker::cluster(2);
        $second->do('CONFIG', 'SET', 'command-scope', 'cluster');
        $connect($first)->pushRaw($payload('foreign'));
        $queue = $connect($first, ['prefix' => 'p:']);
        $queue->pushRaw($payload('b', ['createdAt' => 1000]), 'other');
        array_map(fn (string $name): string => $queue->pushRaw($payload($name)), ['released', 'running', 'a']);
        $queue->pushRaw($payload('late'), options: ['delay' => 60]);
        $queue->pop()->release(60);
        $queue->pop();
        Check::same(1000, $queue->creationTimeOfOldestPendingJob('other'));
        $elsewhere = $connect($second, ['prefix' => 'p:']);
        $list = fn (string $method): array => $elsewhere->$method()->pluck('summary')->all();
        Check::same(['a default 0'], $list('pendingJobs'));
        Check::same(['a default 0', 'b other 0'], $list('allPendingJobs'));
        Check::same(['released default 1', 'late default 0'], $list('delayedJobs'));
        Check::same(['running default 1'], $list('reservedJobs'));
        Check::same([$list('delayedJobs'), $list('reservedJobs')], [$list('allDelayedJobs'), $list('allReservedJobs')]);
    },
];
