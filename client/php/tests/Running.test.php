<?php

/** Progress, cancellation and the time limit of a running handler. */

declare(strict_types=1);

use Disqo\Client;
use Disqo\Clock;
use Disqo\Consumer;
use Disqo\Job;
use Disqo\Log;
use Disqo\Postpone;
use Disqo\Retry;
use Disqo\Stopped;
use Disqo\Tests\Broker;
use Disqo\Tests\Check;
use Disqo\Tests\Lines;
use Disqo\Tests\Scripted;
use Disqo\Worker;

// Runs one job in this process, and returns its error and the lines of the log.
$doOne = function (Client $client, Closure $handle, mixed ...$options): array {
    $done = function (Job $job, float $seconds, ?Throwable $e) use (&$worker, &$error): void {
        $error = $e;
        $worker->stop();
    };
    $worker = new Worker($client, ['q'], $handle, ...$options, log: $log = new Lines(), done: $done);
    $worker->run();
    return [$error, $log->messages];
};
$hang = fn () => Check::until('the handler is stopped', fn (): bool => false);
$delivery = "*1\r\n*9\r\n+q\r\n+id1\r\n+x\r\n+token\r\n:7\r\n+tries\r\n:0\r\n+kicks\r\n:0";
$overdue = 'the handler exceeded its time limit of 1 s';

return [
    'the latest progress shows at any node' => function (): void {
        [$own, $other] = Broker::cluster(2);
        [$client, $reader] = [new Client([$own->address]), new Client([$other->address])];
        $id = $client->add('q', 'x', replicate: 1);
        $job = ($consumer = new Consumer($client, new Log(null)))->next(['q'], 60);
        Check::same(null, $reader->progress($id));
        $texts = [["a b\n\0", "a b\n\0"], ['0', '0'], ['x' . str_repeat('é', 999), 'x' . str_repeat('é', 255)]];
        foreach ($texts as [$text, $shown]) {
            $job->progress($text);
            Check::until('the progress shows', fn (): bool => $reader->progress($id) === $shown);
        }
        $consumer->finish($job, 'ACKJOB');
        $job->progress('too late');
        Check::same(null, $reader->progress($id));
    },

    'only progress needs stream_socket_pair' => function (): void {
        $broker = Broker::cluster(1)[0];
        $id = (new Client([$broker->address]))->add('q', 'x');
        $program = 'require $argv[1];
            $consumer = new Disqo\Consumer(new Disqo\Client([$argv[2]]), new Disqo\Log(null));
            $job = $consumer->next(["q"], 60);
            try {
                $job->progress("1%");
            } catch (Disqo\DisqoException $e) {
                echo $job->id, " ", $e->getMessage();
            }';
        $php = [PHP_BINARY, '-d', 'disable_functions=stream_socket_pair', '-d', 'include_path=' . get_include_path()];
        $command = [...$php, '-r', $program, __DIR__ . '/bootstrap.php', $broker->address];
        $output = (string) shell_exec(implode(' ', array_map('escapeshellarg', $command)));
        Check::same(true, str_starts_with($output, "$id progress needs stream_socket_pair"));
    },
    'progress does not wait for a frozen node' => function (): void {
        [$broker] = Broker::cluster(1);
        $client = new Client([$broker->address]);
        $id = $client->add('q', 'x');
        $job = ($consumer = new Consumer($client, new Log(null)))->next(['q'], 60);
        $broker->freeze();
        try {
            array_map(fn (int $n) => $job->progress(str_pad("$n", 500)), range(1, 20_000));
            $job->progress('last');
        } finally {
            $broker->resume();
        }
        Check::until('the progress shows', fn (): bool => $client->progress($id) === 'last');
    },

    'progress changes once a second, is repeated, and stays with its job' => function () use ($delivery): void {
        $node = new Scripted([
            '/^GETJOB/' => [$delivery, strtr($delivery, ['id1' => 'id3'])],
            '/^WORKING/' => ':1',
            '/^ACKJOB/' => ':1',
        ]);
        $sent = fn (string $pattern): array => array_values(preg_grep("/^WORKING $pattern/", $node->commands->lines()));
        $consumer = new Consumer(new Client([$node->address]), new Log(null));
        $start = Clock::now();
        $job = $consumer->next(['q'], 0);
        Check::until('five renewals have a text', function () use ($job, $sent): bool {
            $job->progress((string) hrtime(true));
            return count($sent('id1:7 PROGRESS')) >= 5;
        });
        Check::same(true, count(array_unique($sent('id1:7 PROGRESS'))) <= 1 + Clock::now() - $start);
        $job->progress('same');
        Check::until('the text is repeated', fn (): bool => count($sent('id1:7 PROGRESS same')) >= 2);
        $consumer->finish($job, 'ACKJOB');
        $consumer->next(['q'], 0);
        Check::until('the next job is renewed', fn (): bool => $sent('id3') !== []);
        Check::same('WORKING id3:7', $sent('id3')[0]);
    },

    'a cancelled job does not return, and is no error' => function () use ($doOne): void {
        [$broker] = Broker::cluster(1);
        $client = new Client([$broker->address]);
        foreach ([null, new LogicException('no'), new Retry(0, 'again'), new Postpone(200_000)] as $n => $end) {
            $id = $client->add('q', 'x', retry: 3, keep: $n % 2 === 0 ? null : 600);
            $handle = function (Job $job) use ($client, $end, &$seen): void {
                $client->cancel($job->id);
                $isGone = fn (): bool => $this->lease->isGone($this->delivery()); // the handler does not see it
                Check::until('the worker knows', $end === null ? $job->isLost(...) : fn (): bool => $isGone->call($job));
                $seen = $job->id;
                $end === null || throw $end;
            };
            Check::same([[], $id, 'gone'], [$doOne($client, $handle)[1], $seen, $client->wait($id, 60)?->status]);
            Check::same($n + 1, $broker->calls('addjob'));
        }
    },

    'a handler is stopped at its time limit, and has failed' => function () use ($doOne, $hang, $overdue): void {
        [$broker] = Broker::cluster(1);
        $client = new Client([$broker->address]);
        $catches = fn (?Throwable $end): Closure => function () use ($hang, $end): void {
            Check::throws(Stopped::class, $hang);
            $end === null || throw $end;
        };
        $outlasts = function (Job $job) use ($hang, $broker): void { // so both processes send a NACK
            Check::throws(Stopped::class, $hang);
            Check::until('the job has failed', fn (): bool => $broker->show($job->id, 'tries') === 1);
        };
        foreach ([$hang, $catches(null), $catches(new Postpone(1)), $outlasts] as $handle) {
            $id = $client->add('q', 'x', maxTries: 5, backoff: [600, 600]);
            [$error, $log] = $doOne($client, $handle, timeLimit: 0.5);
            Check::same([$overdue, ['disqo: a job failed']], [$error?->getMessage(), $log]);
            $reason = strtok($broker->show($id, 'reason'), "\n");
            Check::same([$overdue, 1, 1], [$reason, $broker->show($id, 'tries'), $broker->show($id, 'backing-off')]);
        }
    },

    'a job fails while its handler hangs on, and a late success counts' => function () use ($doOne, $overdue): void {
        [$broker] = Broker::cluster(1);
        $client = new Client([$broker->address]);
        foreach ([false, true] as $held) {
            $id = $client->add('q', 'x', maxTries: 5, backoff: [600, 600], keep: 600);
            $handle = function () use ($broker, $id, $overdue): void {
                pcntl_signal(SIGALRM, SIG_IGN); // as in a call that no signal interrupts
                Check::until('the job has failed', fn (): bool => $broker->show($id, 'reason') === $overdue);
                Check::same(1, $broker->show($id, 'tries'));
            };
            Check::same([null, []], $doOne($client, $handle, timeLimit: 1, held: $held));
            Check::same('done', $client->wait($id, 60)?->status);
        }
    },

    'the time to stop ends a handler before a later time limit' => function () use ($doOne, $hang): void {
        [$broker] = Broker::cluster(1);
        $client = new Client([$broker->address]);
        $id = $client->add('q', 'x', maxTries: 5);
        $handle = function () use ($hang): void {
            posix_kill(getmypid(), SIGTERM);
            $hang();
        };
        [$error] = $doOne($client, $handle, timeLimit: 600, stopTime: 1);
        Check::same(['the worker stops', 0], [$error?->getMessage(), $broker->show($id, 'tries')]);
    },

    'a time limit must be a duration' => function () use ($hang): void {
        foreach ([-1, NAN, INF] as $limit) {
            $create = fn (): Worker => new Worker(new Client(), ['q'], $hang, timeLimit: $limit);
            Check::throws(InvalidArgumentException::class, $create);
        }
    },
];
