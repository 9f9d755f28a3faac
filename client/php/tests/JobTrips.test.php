<?php

/** The round trips of a busy worker, and what may go wrong between a report and the fetch that goes with it. */

declare(strict_types=1);

use Disqo\Client;
use Disqo\Clock;
use Disqo\Consumer;
use Disqo\Job;
use Disqo\Log;
use Disqo\Tests\Broker;
use Disqo\Tests\Check;
use Disqo\Tests\Process;
use Disqo\Tests\Scripted;
use Disqo\Tests\Tap;
use Disqo\Worker;
use Psr\Log\NullLogger;

$app = require __DIR__ . '/laravel.php';
$connect = fn (string ...$addresses): Client => new Client($addresses, log: new NullLogger(), discover: false);
$delivery = fn (string $id): string => "*1\r\n*9\r\n+q\r\n+$id\r\n+x\r\n+tries\r\n:0\r\n+token\r\n:7\r\n+kicks\r\n:0";
$ofJobs = fn (array $writes): array => array_values(preg_replace('/^HELLO /', '', preg_grep('/JOB|NACK/', $writes)));
$reports = fn (Scripted $node): array => array_values(preg_grep('/^(ACKJOB|NACK)/', $node->commands->lines()));

// Runs jobs that have a result, and stops in the last one. Returns their bodies.
$work = function (Client $client, int $count, array $queues = ['q'], ?string $result = 'r', mixed ...$options): array {
    $bodies = [];
    $handle = function (Job $job) use (&$bodies, &$worker, $count, $result): void {
        $bodies[] = $job->body;
        $job->setResult($result);
        if (count($bodies) === $count) {
            $worker->stop();
        }
    };
    $worker = new Worker($client, $queues, $handle, ...$options, log: new NullLogger());
    $worker->run();
    return $bodies;
};

// Runs a worker whose hook calls $act as soon as a job is fetched that has yet to start. Returns the ids that have run.
$untilFetchedEarly = function (Client $client, Closure $act): array {
    $ids = [];
    $handle = function (Job $job) use (&$ids): void {
        $ids[] = $job->id;
    };
    $done = function () use (&$worker, $act): void {
        $lease = (fn () => (fn () => $this->lease)->call($this->consumer))->call($worker);
        if ((fn () => $this->id)->call($lease) !== null) {
            $act($worker);
        }
    };
    $worker = new Worker($client, ['q'], $handle, log: new NullLogger(), done: $done);
    try {
        $worker->run();
    } catch (DomainException) {
        $ids[] = 'thrown';
    }
    return $ids;
};

return [
    'a job takes one write, also with a result or HELD' => function () use ($connect, $work, $ofJobs): void {
        [$broker] = Broker::cluster(1);
        $tap = new Tap($broker->address);
        foreach ([[null, false], ['r', false], [null, true], ['r', true]] as [$result, $held]) {
            $ids = $connect($broker->address)->addMany('q', ['a', 'b', 'c', 'left'], keep: 600);
            $work($connect($tap->address), 3, result: $result, held: $held);
            Check::same(['GETJOB', 'ACKJOB GETJOB', 'ACKJOB GETJOB', 'ACKJOB'], $ofJobs($tap->newWrites()));
            Check::same($result, $connect($broker->address)->wait($ids[0], 60)->result);
            Check::same(1, $broker->do('DELJOB', $ids[3]));
        }
    },

    'the largest result goes with a HELD fetch' => function () use ($connect, $work): void {
        [$broker] = Broker::cluster(1);
        $client = $connect($broker->address);
        $ids = $client->addMany('q', ['a', 'b'], keep: 600);
        $result = str_repeat("\r\n \0", 1 << 18);
        $work($client, 2, result: $result, held: true);
        Check::same(true, $client->wait($ids[0], 60)->result === $result);
    },

    'a job of the leader takes one write at each node' => function () use ($connect, $work, $ofJobs): void {
        $nodes = Broker::cluster(2);
        $nodes[0]->do('QSET', 'q', 'ACTIVE', 100);
        foreach ($nodes as $node) {
            Check::until('it has the limit', fn (): bool => in_array('active', $node->do('QGET', 'q'), true));
        }
        foreach ($nodes as $node) {
            $tap = new Tap($node->address);
            $connect($nodes[0]->address)->addMany('q', ['a', 'b', 'c']);
            $work($connect($tap->address), 3);
            Check::same(['ACKJOB GETJOB', 'ACKJOB GETJOB', 'ACKJOB'], array_slice($ofJobs($tap->newWrites()), -3));
        }
    },

    'no fetch goes with the success of a handler that is past its time limit' => function () use ($connect, $ofJobs): void {
        [$broker] = Broker::cluster(1);
        $tap = new Tap($broker->address);
        $connect($broker->address)->addMany('q', ['late', 'last']);
        $handle = function (Job $job) use (&$worker): void {
            $job->body === 'late' ? (fn () => $this->limitAt = Clock::now())->call($worker) : $worker->stop();
        };
        $worker = new Worker($connect($tap->address), ['q'], $handle, timeLimit: 600);
        $worker->run();
        Check::same(['GETJOB', 'ACKJOB', 'GETJOB', 'ACKJOB'], $ofJobs($tap->newWrites()));
    },

    'queues keep their order or their turns' => function () use ($connect, $work): void {
        [$broker] = Broker::cluster(1);
        $client = $connect($broker->address);
        foreach (['aabb' => false, 'abab' => true] as $order => $roundRobin) {
            $client->addMany('a', ['a', 'a']);
            $client->addMany('b', ['b', 'b']);
            Check::same($order, implode($work($client, 4, ['a', 'b'], roundRobin: $roundRobin)));
        }
    },

    'a quick hook costs no write, and runs between the report and the next job' => function () use ($connect, $ofJobs): void {
        [$broker] = Broker::cluster(1);
        $tap = new Tap($broker->address);
        Check::until('no stall has made the hook slow', function () use ($broker, $tap, $connect, $ofJobs): bool {
            $connect($broker->address)->addMany('q', ['a', 'b', 'c', 'd']);
            $events = [];
            $handle = function (Job $job) use (&$events, &$worker): void {
                $events[] = $job->body;
                $job->body === 'd' && $worker->stop();
            };
            $done = function (Job $job) use (&$events): void {
                $events[] = "$job->body done";
            };
            $worker = new Worker($connect($tap->address), ['q'], $handle, done: $done);
            $worker->run();
            Check::same(['a', 'a done', 'b', 'b done', 'c', 'c done', 'd', 'd done'], $events);
            return $ofJobs($tap->newWrites()) === ['GETJOB', 'ACKJOB', 'GETJOB', 'ACKJOB GETJOB', 'ACKJOB GETJOB', 'ACKJOB'];
        });
    },

    'no job waits for a slow hook, or for any hook after a job with RETRY 0' => function () use ($connect, $work, $ofJobs): void {
        [$broker] = Broker::cluster(1);
        $tap = new Tap($broker->address);
        $slow = function (): void {
            $start = Clock::now();
            Check::until('it is slow', fn (): bool => Clock::now() > $start + 0.002);
        };
        foreach ([[$slow, null], [fn () => null, 0]] as [$done, $retry]) {
            $connect($broker->address)->add('q', 'a', retry: $retry, priority: 0);
            $connect($broker->address)->addMany('q', ['b', 'c']);
            $work($connect($tap->address), 3, done: $done);
            Check::same(['GETJOB', 'ACKJOB', 'GETJOB', 'ACKJOB', 'GETJOB', 'ACKJOB'], $ofJobs($tap->newWrites()));
        }
    },

    'if the hook stops or throws, the fetched job goes back' => function () use ($connect, $delivery, $reports, $untilFetchedEarly): void {
        foreach ([fn (Worker $worker) => $worker->stop(), fn () => throw new DomainException()] as $throws => $act) {
            $node = new Scripted(['/^GETJOB.*NOHANG/' => $delivery('b1'), '/^GETJOB/' => $delivery('a1'), '/ACK/' => ':1']);
            $ids = $untilFetchedEarly($connect($node->address), $act);
            Check::same($throws ? ['thrown'] : [], array_values(array_diff($ids, ['a1'])));
            Check::same(['NACK b1:7 FREE'], array_values(array_diff($reports($node), ['ACKJOB a1'])));
        }
    },

    'if the hook throws, a fetched job with RETRY 0 runs' => function () use ($connect, $delivery, $untilFetchedEarly): void {
        $node = new Scripted(['/^GETJOB.*NOHANG/' => $delivery('b0'), '/^GETJOB/' => $delivery('a1'), '/ACK/' => ':1']);
        $ids = $untilFetchedEarly($connect($node->address), fn () => throw new DomainException());
        Check::same(['b0', 'thrown'], array_slice($ids, -2));
    },

    'if the hook ends the process, the fetched job has no try and no crash' => function (): void {
        [$broker] = Broker::cluster(1);
        foreach (['exit()', 'posix_kill(getmypid(), SIGKILL)'] as $end) {
            foreach (['false', 'true'] as $held) {
                $id = $broker->do('ADDJOB', 'q', 'x', 0);
                $code = 'require $argv[1]; $client = new Disqo\Client([$argv[2]]);'
                    . "\$c = new Disqo\\Consumer(\$client, new Disqo\\Log(null), $held);"
                    . "\$c->next(['q'], 600); \$c->beforeStart(fn () => $end);";
                $command = [PHP_BINARY, '-r', $code, dirname(__DIR__) . '/vendor/autoload.php', $broker->address];
                $worker = new Process($command, "$broker->folder/workers");
                Check::until('the worker has ended', fn (): bool => !$worker->isRunning());
                $reply = $broker->do('GETJOB', 'TIMEOUT', 20_000, 'WITHTRIES', 'WITHCRASHES', 'FROM', 'q');
                Check::same([['q', $id, 'x', 'tries', 0, 'crashes', 0]], $reply);
                $broker->do('ACKJOB', $id);
            }
        }
    },

    'an empty fetch is followed by one that blocks' => function () use ($connect, $delivery, $work): void {
        $node = new Scripted(['/^GETJOB.*NOHANG LOCAL/' => '*-1', '/^GETJOB/' => $delivery('a1'), '/^ACKJOB/' => ':1']);
        $work($connect($node->address), 2);
        $waits = preg_filter('/^GETJOB WITHTRIES (\w+).*/', '$1', $node->commands->lines());
        Check::same(['TIMEOUT', 'NOHANG', 'TIMEOUT'], array_values($waits));
    },

    'a refused result does not cost the fetched job' => function () use ($connect, $delivery, $work, $reports): void {
        $cases = [
            [['-TRYAGAIN busy', ':1'], ['ACKJOB a1 RESULT r', 'ACKJOB a1 RESULT r']],
            ['-OOM full', ['ACKJOB a1 RESULT r', 'ACKJOB a1 RESULT r', 'ACKJOB a1']],
        ];
        foreach ($cases as [$replies, $expected]) {
            $node = new Scripted([
                '/^GETJOB/' => array_map($delivery, ['a1', 'b1', 'c1']),
                '/^ACKJOB a1 RESULT/' => $replies,
                '/^ACKJOB/' => ':1',
            ]);
            $work($connect($node->address), 2);
            Check::same([...$expected, 'ACKJOB b1 RESULT r'], $reports($node));
        }
    },

    'no fetch goes with a report while another one waits' => function () use ($connect, $delivery, $reports): void {
        $node = new Scripted([
            '/^GETJOB/' => array_map($delivery, ['a1', 'b1', 'c1']),
            '/^ACKJOB a1/' => '-TRYAGAIN busy',
            '/^ACKJOB/' => ':1',
        ]);
        $consumer = new Consumer($connect($node->address), new Log(new NullLogger()));
        $second = $consumer->completeAndTake($consumer->next(['q'], 1), ['q']);
        Check::same(['b1', null], [$second->id, $consumer->completeAndTake($second, ['q'])]);
        Check::same(['ACKJOB a1', 'ACKJOB a1', 'ACKJOB b1'], $reports($node));
        $consumer->flush(0);
    },

    'a report that gets no reply is repeated alone, before the fetch that blocks' => function () use ($connect, $delivery, $work): void {
        $node = new Scripted([
            '/^GETJOB.*NOHANG/' => '',
            '/^GETJOB/' => array_map($delivery, ['a1', 'b1']),
            '/^ACKJOB/' => ['no RESP', '-TRYAGAIN busy', ':1'],
        ]);
        $work($connect($node->address), 2, result: null);
        $commands = preg_filter('/^(?|(ACKJOB .*)|GETJOB WITHTRIES (TIMEOUT).*)/', '$1', $node->commands->lines());
        Check::same(['TIMEOUT', 'ACKJOB a1', 'ACKJOB a1', 'ACKJOB a1', 'TIMEOUT', 'ACKJOB b1'], array_values($commands));
        Check::same(true, count(preg_grep('/NOHANG/', $node->commands->lines())) <= 1);
    },

    'a refused fetch does not repeat the report' => function () use ($connect, $delivery, $work, $reports): void {
        foreach (['-LEAVING bye', '-NOPERM no'] as $refusal) {
            $replies = ['/^GETJOB.*LOCAL/' => $refusal, '/^GETJOB/' => array_map($delivery, ['a1', 'b1']), '/^ACK/' => ':1'];
            $node = new Scripted($replies);
            $other = new Scripted(['/^GETJOB/' => $delivery('b1'), '/^ACKJOB/' => ':1']);
            $work($connect($node->address, $other->address), 2);
            Check::same(['ACKJOB a1 RESULT r', 'ACKJOB b1 RESULT r'], [...$reports($node), ...$reports($other)]);
        }
    },

    'a busy worker goes on with discovery, and returns to its address' => function () use ($ofJobs): void {
        $nodes = Broker::cluster(2);
        $tap = new Tap($nodes[0]->address);
        $client = new Client([$tap->address], log: new NullLogger());
        $consumer = new Consumer($client, new Log(null));
        $client->addMany('q', ['a', 'b', 'c'], replicate: 1);
        $job = $consumer->next(['q'], 60);
        $configured = (fn () => $this->nodes->inOrder()[0])->call($client);
        $configured->listAt = 0.0;
        $tap->newWrites();
        $job = $consumer->completeAndTake($job, ['q']);
        Check::same(['HELLO ACKJOB GETJOB'], array_values(preg_grep('/JOB/', $tap->newWrites())));

        $configured->notUntil = INF;
        $job = $consumer->completeAndTake($job, ['q']) ?? $consumer->next(['q'], 60);
        Check::same([], $ofJobs($tap->newWrites()));
        $configured->notUntil = 0.0;
        $consumer->completeAndTake($job, ['q']);
        Check::same(['ACKJOB GETJOB'], $ofJobs($tap->newWrites()));
    },

    'Laravel takes two writes, because its listeners run between them' => function () use ($app, $ofJobs): void {
        [$broker] = Broker::cluster(1);
        $tap = new Tap($broker->address);
        $queue = $app(['nodes' => $tap->address])->make('queue')->connection();
        $queue->push('a');
        $queue->push('b');
        $queue->pop()->delete();
        $tap->newWrites();
        $queue->pop()->delete();
        Check::same(['GETJOB', 'ACKJOB'], $ofJobs($tap->newWrites()));
    },
];
