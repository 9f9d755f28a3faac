<?php

declare(strict_types=1);

use Disqo\Client;
use Disqo\Clock;
use Disqo\Consumer;
use Disqo\DisqoException;
use Disqo\Job;
use Disqo\Log;
use Disqo\Tests\Broker;
use Disqo\Tests\Check;
use Disqo\Tests\Process;
use Disqo\Tests\Record;
use Disqo\Tests\Scripted;
use Disqo\Unanswered;
use Disqo\Worker;
use Psr\Log\NullLogger;

$start = function (
    Broker $broker,
    Record $record,
    string $queues = 'q',
    int $stopTime = 60,
    string $held = '',
): Process {
    $log = "$broker->folder/workers";
    return Process::php('worker.php', $log, $broker->address, $queues, $record->file, "$stopTime", $held);
};
$gone = fn (Broker $broker, string $id): Closure => fn (): bool => $broker->show($id, 'state') === null;

// Gets the first job of a consumer. The process that renews its leases runs $code when it starts.
$firstJob = function (Broker $broker, Consumer $consumer, string $code): ?Job {
    file_put_contents("$broker->folder/first.php", "<?php $code");
    file_put_contents("$broker->folder/first.ini", "auto_prepend_file=$broker->folder/first.php");
    putenv("PHP_INI_SCAN_DIR=:$broker->folder");
    try {
        return $consumer->next(['q'], 5);
    } finally {
        putenv('PHP_INI_SCAN_DIR');
    }
};

return [
    'jobs end as their handlers say' => function () use ($start, $gone): void {
        [$broker] = Broker::cluster(1);
        [$client, $record] = [new Client([$broker->address]), new Record()];
        $ok = $client->add('q', 'ok');
        $bad = $client->add('q', 'fail no recipient', maxTries: 2);
        $worse = $client->add('q', 'bury no such task');
        $worker = $start($broker, $record);
        Check::until('the first job is done', $gone($broker, $ok));
        foreach ([$bad => 'no recipient', $worse => 'no such task'] as $id => $reason) {
            Check::until('the job is dead', fn (): bool => $broker->show($id, 'state') === 'dead');
            Check::same($reason, strtok($broker->show($id, 'reason'), "\n"));
        }
        Check::same(2, $record->count('begin fail no recipient'));
        $worker->end(SIGTERM);
        Check::same(1, $record->count('stopped'));
        Check::same(2, $record->count('done RuntimeException'));
        Check::same(3, substr_count(file_get_contents($worker->log), 'a job failed'));
    },

    'with roundRobin, queues take turns' => function (): void {
        [$broker] = Broker::cluster(1);
        $client = new Client([$broker->address]);
        array_map($client->addMany(...), ['a', 'b'], [['1', '2', '3'], ['1', '2', '3']]);
        $order = '';
        $handle = function (Job $job) use (&$order, &$worker): void {
            $order .= $job->queue;
            strlen($order) < 6 || $worker->stop();
        };
        ($worker = new Worker($client, ['a', 'empty', 'b'], $handle, roundRobin: true))->run();
        Check::same('ababab', $order);
    },

    'a job that fails, or ends the process, waits longer with each try' => function () use ($start): void {
        [$broker] = Broker::cluster(1);
        $broker->do('CONFIG', 'SET', 'default-backoff', 'no'); // so the worker must choose the delay
        [$client, $record] = [new Client([$broker->address]), new Record()];
        $waits = [];
        foreach (['error' => [8, 2], 'fail often' => [20, 5], 'fatal' => [9, 4]] as $body => [$tries, $minutes]) {
            $waits[$id = $client->add("q$tries", $body)] = $minutes;
            for (; $tries > 0; $tries--) {
                $broker->do('GETJOB', 'WITHTRIES', 'FROM', $broker->show($id, 'queue'));
                $broker->do('NACK', $id);
            }
        }
        $waits[$client->add('q', 'fail with its own back-off', backoff: [120, 120])] = 2;
        $worker = $start($broker, $record, 'q,q8,q20,q9');
        foreach ($waits as $id => $minutes) {
            Check::until('the job waits', fn (): bool => $broker->show($id, 'backing-off') === 1);
            $left = $broker->show($id, 'next-requeue-within') / 60_000;
            Check::same(true, $left > $minutes - 1 && $left < $minutes + 0.5);
        }
    },

    'a postponed job does not expire unnoticed' => function () use ($start): void {
        [$broker] = Broker::cluster(1);
        [$client, $record] = [new Client([$broker->address]), new Record()];
        $long = $client->add('long', 'postpone 200000');
        $deadline = $client->add('q', 'postpone 1000', ttl: 600);
        $last = $client->add('q', 'postpone 100');
        $worker = $start($broker, $record, 'long,q');
        Check::until('the last job waits', fn (): bool => $broker->show($last, 'backing-off') === 1);
        Check::same('postponed beyond its TTL', strtok($broker->show($deadline, 'reason'), "\n"));
        Check::same(true, $broker->show($long, 'ttl') > 280000);
    },

    'a job keeps its lease after half of its TTL' => Check::withShortLease(function (int $lease): void {
        [$broker] = Broker::cluster(1);
        $client = new Client([$broker->address]);
        $client->add('q', 'x', retry: $lease, ttl: 4 * $lease);
        $job = ($consumer = new Consumer($client, new Log(null)))->next(['q'], 1);
        Check::same('x', $job?->body);
        Check::same(null, $broker->do('GETJOB', 'TIMEOUT', 3500 * $lease, 'FROM', 'q') ?: null);
        Check::until('the end of the TTL is known', $job->isLost(...));
    }),

    'an outage is told to the handler, and the acknowledgement follows it' => function (): void {
        [$broker] = Broker::cluster(1);
        $client = new Client([$broker->address], log: new NullLogger());
        $id = $client->add('q', 'x', retry: 1);
        $job = ($consumer = new Consumer($client, new Log(new NullLogger())))->next(['q'], 1);
        Check::until('the lease was renewed', fn (): bool => str_contains($broker->do('INFO', 'all'), 'cmdstat_working'));
        $broker->stop();
        Check::until('the loss is known', $job->isLost(...));
        $consumer->finish($job, 'ACKJOB');
        $broker->start();
        Check::same([null, null], [$consumer->next(['q'], 0), $broker->show($id, 'state')]);
    },

    'a node that is short of something is passed over' => function (): void {
        [$broker] = Broker::cluster(1);
        foreach (['OOM clients hold too much', 'TRYAGAIN later', 'ERR max number of clients reached'] as $error) {
            $full = new Scripted(['//' => "-$error"]);
            $id = $broker->do('ADDJOB', 'q', 'x', 0);
            $client = fn (): Client => new Client([$full->address, $broker->address], log: new NullLogger());
            $job = ($consumer = new Consumer($client(), new Log(null)))->next(['q'], 1);
            Check::same([$id, 1], [$job->id, $client()->tell('ACKJOB', $job->delivery())]);
            $consumer->finish($job, 'ACKJOB');
        }
    },

    'a job longer than RETRY runs once, even in a system call' => Check::withShortLease(function (
        int $lease,
    ) use ($start, $gone): void {
        [$broker] = Broker::cluster(1);
        [$client, $record] = [new Client([$broker->address]), new Record()];
        $id = $client->add('q', $body = 'block ' . 3 * $lease, retry: $lease);
        $workers = [$start($broker, $record), $start($broker, $record)];
        Check::until('the job is done', $gone($broker, $id));
        Check::same(1, $record->count("begin $body"));
    }),

    'the first job keeps its lease although PHP starts slowly' => Check::withShortLease(function (
        int $lease,
    ) use ($firstJob): void {
        [$broker] = Broker::cluster(1);
        $client = new Client([$broker->address]);
        $client->add('q', 'x', retry: $lease);
        $consumer = new Consumer($client, new Log(null));
        $job = $firstJob($broker, $consumer, 'echo "a warning\n"; sleep(' . 2 * $lease . ');');
        Check::same(null, $broker->do('GETJOB', 'TIMEOUT', 2000 * $lease, 'FROM', 'q') ?: null);
        $consumer->finish($job, 'ACKJOB');
    }),

    'no job is taken if the process for leases does not start' => function () use ($firstJob): void {
        [$broker] = Broker::cluster(1);
        $client = new Client([$broker->address]);
        $client->add('q', 'x');
        $consumer = new Consumer($client, new Log(null));
        Check::throws(DisqoException::class, fn () => $firstJob($broker, $consumer, 'exit(1);'));
        Check::same(1, $broker->do('QLEN', 'q'));
    },

    'a killed worker: another one gets the job at once' => function () use ($start): void {
        [$broker] = Broker::cluster(1);
        [$client, $record] = [new Client([$broker->address]), new Record()];
        $client->add('q', 'sleep 600', retry: 300);
        $first = $start($broker, $record);
        Check::until('the job runs', fn (): bool => $record->has('begin sleep 600'));
        $first->end(SIGKILL);
        $second = $start($broker, $record);
        Check::until('the job runs again', fn (): bool => $record->count('begin sleep 600') === 2);
    },

    'a killed worker: its held job returns at once, without a failure' => function () use ($start): void {
        foreach (['block 60' => false, 'sleep 600' => true] as $body => $all) {
            [$broker] = Broker::cluster(1);
            $record = new Record();
            (new Client([$broker->address]))->add('q', $body, retry: 600, maxTries: 1);
            $first = $start($broker, $record, held: 'held');
            Check::until('the job runs', fn (): bool => $record->has("begin $body"));
            $second = $start($broker, $record, held: 'held');
            usleep(500_000);
            if ($all) { // also the process that keeps the lease, as when a container is killed
                $first->signal(SIGSTOP);
                $first->signalWithKeeper(SIGKILL);
            }
            $first->end(SIGKILL);
            Check::until('the job runs again', fn (): bool => $record->count("begin $body") === 2);
        }
    },

    'a killed worker: its held job counts a crash' => function () use ($start): void {
        [$broker] = Broker::cluster(1);
        $record = new Record();
        $id = (new Client([$broker->address]))->add('q', 'sleep 600', retry: 600);
        $worker = $start($broker, $record, held: 'held');
        Check::until('the job runs', fn (): bool => $record->has('begin sleep 600'));
        $worker->end(SIGKILL);
        Check::until('the crash is counted', fn (): bool => $broker->show($id, 'crashes') === 1);
    },

    'a killed worker: the NACK of its held job leaves the broker time to count the crash' => function (): void {
        $id = 'D-00000000-AAAAAAAAAAAAAAAAAAAAAAAA-05a1';
        $job = "*1\r\n*9\r\n+q\r\n+$id\r\n+sleep 600\r\n+tries\r\n:0\r\n+token\r\n:7\r\n+kicks\r\n:0";
        $node = new Scripted(['/^GETJOB/' => $job, '/^WORKING/' => ':600', '/^NACK/' => ':1']);
        [$record, $log] = [new Record(), new Record()];
        $worker = Process::php('worker.php', $log->file, $node->address, 'q', $record->file, '60', 'held');
        Check::until('the job runs', fn (): bool => $record->has('begin sleep 600'));
        $killedAt = Clock::now();
        $worker->end(SIGKILL);
        Check::until('the job is given back', fn (): bool => $node->commands->has("NACK $id:7 FREE"));
        Check::same(true, Clock::now() - $killedAt > 1);
    },

    'a held job keeps its connection' => function (): void {
        [$broker] = Broker::cluster(1);
        $client = new Client([$broker->address]);
        $consumer = new Consumer($client, new Log(null), held: true);
        foreach ([1, 2] as $i) { // the process that keeps the lease inherits the connection of the first job
            $id = $client->add('q', 'x', retry: 600);
            $job = $consumer->next(['q'], 5);
            Check::throws(Unanswered::class, fn () => $client->call(['GETJOB', 'TIMEOUT', 60_000, 'FROM', 'none'], 0.1));
            usleep(200_000);
            Check::same('active', $broker->show($id, 'state'));
            $consumer->finish($job, 'ACKJOB');
            Check::same(null, $broker->show($id, 'state'));
        }
    },

    'a handler that ends the process has failed' => function () use ($start): void {
        [$broker] = Broker::cluster(1);
        $record = new Record();
        foreach ([['exit', ''], ['fatal', ''], ['exit', 'held'], ['fatal', 'held']] as [$end, $held]) {
            $id = (new Client([$broker->address]))->add('q', $end, maxTries: 1);
            $worker = $start($broker, $record, held: $held);
            Check::until('the job is dead', fn (): bool => $broker->show($id, 'state') === 'dead');
            Check::same('the process of the worker ended', $broker->show($id, 'reason'));
            Check::until('the worker has ended', fn (): bool => !$worker->isRunning());
            $why = 'ends the process {"error":"' . ($end === 'exit' ? 'it has called exit' : 'fatal') . "\",\"id\":\"$id";
            Check::same(true, str_contains(file_get_contents($worker->log), $why));
        }
    },

    'a child process of a handler leaves the job alone' => function () use ($start, $gone): void {
        [$broker] = Broker::cluster(1);
        $record = new Record();
        $id = (new Client([$broker->address]))->add('q', 'fork', maxTries: 1);
        $worker = $start($broker, $record, held: 'held');
        Check::until('the job is done', $gone($broker, $id));
        Check::same(false, str_contains($broker->do('INFO', 'all'), 'cmdstat_nack'));
    },

    'a child that returns from the handler acknowledges nothing' => function () use ($start): void {
        [$broker] = Broker::cluster(1);
        $id = (new Client([$broker->address]))->add('q', 'escape');
        $worker = $start($broker, $record = new Record());
        Check::until('the parent has buried the job', fn (): bool => $broker->show($id, 'state') === 'dead');
    },

    'a handler can ask whether its job is lost' => Check::withShortLease(function (int $lease): void {
        [$broker] = Broker::cluster(1);
        $client = new Client([$broker->address]);
        $id = $client->add('q', 'x', retry: $lease);
        $consumer = new Consumer($client, new Log(null));
        $job = $consumer->next(['q'], 1);
        Check::same(false, $job->isLost());
        $broker->do('ACKJOB', $id);
        Check::until('the loss is known', fn (): bool => $job->isLost());
        $consumer->finish($job, 'ACKJOB');
    }),

    'ackOnReturn is refused, by name and by position' => function (): void {
        $first = [new Client(), ['q'], fn () => null, 30, null, null, false, false];
        Check::throws(Error::class, fn () => new Worker(...$first, ackOnReturn: true));
        foreach ([[true], [1], [false, 60]] as $rest) {
            Check::throws(InvalidArgumentException::class, fn () => new Worker(...$first, ...$rest));
        }
    },

    'SIGTERM lets the running job end' => function () use ($start, $gone): void {
        [$broker] = Broker::cluster(1);
        [$client, $record] = [new Client([$broker->address]), new Record()];
        $id = $client->add('q', 'gate');
        $client->add('q', 'ok');
        $worker = $start($broker, $record);
        Check::until('the job runs', fn (): bool => $record->has('begin gate'));
        $worker->signal(SIGTERM);
        Record::add($record->file, 'open');
        Check::until('the worker has ended', fn (): bool => !$worker->isRunning());
        Check::same(['begin gate', 'open', 'end gate', 'done ok', 'stopped'], $record->lines());
        Check::same(true, $gone($broker, $id)());
        Check::same(1, $broker->do('QLEN', 'q'));
    },

    'a node is killed while its job runs: the job runs once' => Check::withShortLease(function (
        int $lease,
    ) use ($start): void {
        $nodes = Broker::cluster(3);
        $record = new Record();
        $id = (new Client([$nodes[0]->address]))->add('q', $body = 'block ' . 4 * $lease, retry: 2 * $lease, replicate: 3);
        $workers = [$start($nodes[0], $record)];
        Check::until('the job runs', fn (): bool => $record->has("begin $body"));
        $workers[] = $start($nodes[1], $record);
        $nodes[0]->kill();
        Check::until('the job is done', fn (): bool => $record->has('done ok'));
        $done = fn (): bool => in_array($nodes[1]->show($id, 'state'), [null, 'acked'], true);
        Check::until('another node knows it', $done);
        Check::same(1, $record->count("begin $body"));
    }),

    'a failure reaches the node that has the job' => function (): void {
        [$first, $knows, $other] = Broker::cluster(3);
        $queue = '';
        Check::until('one node has no copy', function () use ($first, &$knows, &$other, &$queue): bool {
            $queue .= 'q'; // a slow node causes a third copy
            $id = (new Client([$first->address]))->add($queue, 'x', retry: 300, replicate: 2);
            if ($knows->show($id, 'state') === null) {
                [$knows, $other] = [$other, $knows];
            }
            return $other->show($id, 'state') === null;
        });
        $client = new Client([$first->address, $other->address, $knows->address]);
        $consumer = new Consumer($client, new Log(null));
        $job = $consumer->next([$queue], 60);
        $first->kill();
        $consumer->finish($job, 'NACK', 'REASON', 'busy');
        Check::same($job->id, $consumer->next([$queue], 60)?->id);
        Check::same('busy', $knows->show($job->id, 'reason'));
    },

    'a stopping worker runs a job with RETRY 0, and gives any other job back' => function (): void {
        foreach (['id0' => ['ACKJOB id0'], 'id1' => ['NACK id1:7 FREE']] as $id => $reports) {
            $node = new Scripted([
                '/^GETJOB/' => "*1\r\n*9\r\n+q\r\n+$id\r\n+x\r\n+tries\r\n:0\r\n+token\r\n:7\r\n+kicks\r\n:0",
                '/^(ACKJOB|NACK)/' => ':1',
            ]);
            $log = new class () extends NullLogger { // it hears of the first address while GETJOB is under way
                public function log($level, $message, array $context = []): void
                {
                    posix_kill(getmypid(), SIGTERM);
                }
            };
            $full = new Scripted(['//' => '-LOADING wait']);
            (new Worker(new Client([$full->address, $node->address], log: $log), ['q'], fn () => null))->run();
            Check::same($reports, array_values(preg_grep('/^(ACKJOB|NACK)/', $node->commands->lines())));
        }
    },

    'an acknowledgement does not wait for the GETJOB that blocks' => function () use ($gone): void {
        [$broker] = Broker::cluster(1);
        $id = $broker->do('ADDJOB', 'q', 'x', 0);
        $code = 'require $argv[1]; $c = new Disqo\Consumer(new Disqo\Client([$argv[2]]), new Disqo\Log(null));'
            . '$c->complete($c->next(["q"], 600)); $c->next(["q"], 600);';
        $command = [PHP_BINARY, '-r', $code, dirname(__DIR__) . '/vendor/autoload.php', $broker->address];
        $worker = new Process($command, "$broker->folder/workers");
        Check::until('the job is done', $gone($broker, $id));
    },

    'a refused acknowledgement is repeated, and costs neither a job nor a second run' => function (): void {
        $job = fn (string $id): string => "*1\r\n*9\r\n+q\r\n+$id\r\n+x\r\n+tries\r\n:0\r\n+token\r\n:7\r\n+kicks\r\n:0";
        $node = new Scripted([
            '/^GETJOB/' => array_map($job, ['a1', 'b1', 'b1', 'c1']),
            '/^ACKJOB/' => ['-TRYAGAIN busy', ':1', '-TRYAGAIN busy', ':1'],
        ]);
        $runs = [];
        $worker = new Worker(new Client([$node->address]), ['q'], function (Job $job) use (&$runs, &$worker): void {
            array_push($runs, $job->id) < 3 || $worker->stop();
        });
        $worker->run();
        $acknowledged = array_values(preg_filter('/^ACKJOB /', '', $node->commands->lines()));
        Check::same([['a1', 'b1', 'c1'], ['a1', 'a1', 'b1', 'b1', 'c1']], [$runs, $acknowledged]);
    },

    'a worker that has stopped leaves no connection, and can run again' => function (): void {
        [$broker] = Broker::cluster(1);
        $handle = fn () => posix_kill(getmypid(), SIGTERM);
        $worker = new Worker(new Client([$broker->address]), ['q'], $handle, held: true);
        foreach (['a', 'b'] as $body) {
            $broker->do('ADDJOB', 'q', $body, 0);
            $worker->run();
            Check::until('it is closed', fn (): bool => !str_contains($broker->do('CLIENT', 'LIST'), 'cmd=getjob'));
        }
    },

    'a logger gets the exception of a failed job' => function (): void {
        [$broker] = Broker::cluster(1);
        $broker->do('ADDJOB', 'q', 'x', 0);
        $log = new class () extends NullLogger {
            public array $context = [];

            public function log($level, $message, array $context = []): void
            {
                $this->context += $context;
                posix_kill(getmypid(), SIGTERM);
            }
        };
        $error = new LogicException('no');
        (new Worker(new Client([$broker->address]), ['q'], fn () => throw $error, log: $log))->run();
        Check::same(true, $log->context['exception'] === $error);
    },

    'queues must have names' => function (): void {
        foreach ([[], [null], ['']] as $queues) {
            try {
                new Worker(new Client(), $queues, fn () => null);
            } catch (InvalidArgumentException) {
                continue;
            }
            throw new RuntimeException('no error for ' . json_encode($queues));
        }
    },

    'a worker moves to a node that HELLO named' => function () use ($start): void {
        $nodes = Broker::cluster(3);
        $record = new Record();
        (new Client([$nodes[0]->address]))->add('q', 'ok 1');
        $worker = $start($nodes[0], $record);
        Check::until('the first job is done', fn (): bool => $record->has('end ok 1'));
        $nodes[0]->do('CLUSTER', 'LEAVING', 'yes');
        $client = new Client([$nodes[2]->address]);
        $client->add('q', 'ok 2', replicate: 2);
        Check::until('the second job is done', fn (): bool => $record->has('end ok 2'));
        $nodes[0]->stop();
        $client->add('q', 'ok 3', replicate: 2);
        Check::until('the third job is done', fn (): bool => $record->has('end ok 3'));
    },
];
