<?php

/** Replacing, finding and cancelling by key. The workers run in this process. */

declare(strict_types=1);

use Disqo\Client;
use Disqo\Laravel\DisqoQueue;
use Disqo\Refused;
use Disqo\Tests\Broker;
use Disqo\Tests\Check;
use Disqo\Tests\Keyed;
use Disqo\Tests\Lines;
use Disqo\Tests\Reporter;
use Disqo\Tests\Scripted;
use Disqo\Tests\Shipped;
use Disqo\Unanswered;
use Illuminate\Broadcasting\BroadcastEvent;
use Illuminate\Container\Container;
use Illuminate\Events\CallQueuedListener;
use Illuminate\Mail\SendQueuedMailable;
use Illuminate\Notifications\SendQueuedNotifications;
use Illuminate\Queue\Events\JobFailed;
use Illuminate\Queue\Worker;
use Illuminate\Queue\WorkerOptions;

require_once 'Illuminate/Notifications/autoload.php';
require_once __DIR__ . '/dispatch.php';

$app = require __DIR__ . '/laravel.php';

/** @return array{Broker, DisqoQueue, Lines} */
$laravel = function () use ($app): array {
    [$broker] = Broker::cluster(1);
    $site = $app(['nodes' => $broker->address, 'prefix' => 'shop:']);
    $log = $site->instance('log', new Lines());
    return [$broker, $site->make('queue')->connection(), $log];
};

// One round of queue:work.
$work = function (Closure $handler, int $tries = 9): void {
    Keyed::$handler = $handler;
    $app = Container::getInstance();
    $worker = new Worker($app->make('queue'), $app->make('events'), new Reporter(), fn (): bool => false);
    $worker->runNextJob('disqo', 'default', new WorkerOptions(sleep: 0, maxTries: $tries));
};

// Runs all jobs, and returns their names.
$drain = function () use ($work): array {
    $names = [];
    do {
        $before = count($names);
        $work(function (Keyed $job) use (&$names): void {
            $names[] = $job->name;
        });
    } while (count($names) > $before);
    return $names;
};
$scripted = fn (Scripted $node): Client => new Client([$node->address], log: new Lines());
$count = fn (Scripted $node, string $pattern): int => count(preg_grep($pattern, $node->commands->lines()));

// A reply of JSCAN with jobs by their creation times, and other elements.
$page = function (int $cursor, array $jobs, string ...$more): string {
    $job = fn (string $id, int $created): string => "*4\r\n+id\r\n+$id\r\n+ctime\r\n:$created";
    $elements = [...array_map($job, array_keys($jobs), $jobs), ...$more];
    return implode("\r\n", ['*2', "+$cursor", '*' . count($elements), ...$elements]);
};

return [
    'a job is replaced, found and cancelled at any node' => function (): void {
        $nodes = Broker::cluster(3);
        [$one, $two, $three] = array_map(fn (Broker $node): Client => new Client([$node->address]), $nodes);
        $old = $one->add('q', 'old', delay: 600, unique: 'k', replace: true, replicate: 1);
        Check::same([$old, null, null], [$two->find('q', 'k'), $two->find('q', 'other'), $two->find('other', 'k')]);
        $new = $two->add('q', 'new', delay: 200_000, unique: 'k', replace: true, replicate: 1);
        Check::same([$new, 'gone'], [$three->find('q', 'k'), $three->wait($old, 60)?->status]);
        Check::same(true, $nodes[1]->show($new, 'ttl') > 200_000);
        Check::same([true, false], [$three->cancelKey('q', 'k'), $one->cancelKey('q', 'k')]);
        $id = $one->add('q', 'x', replicate: 1);
        Check::same([true, false], [$two->cancel($id), $three->cancel($id)]);
    },

    'maxDelay bounds the postponing' => function (): void {
        [$broker] = Broker::cluster(1);
        $client = new Client([$broker->address]);
        foreach (['first', 'last'] as $body) {
            $id = $client->add('q', $body, delay: 3600, unique: 'k', replace: true, maxDelay: 0.5);
        }
        Check::until('the job is due', fn (): bool => $broker->show($id, 'state') === 'queued');
    },

    'a dead job is unfinished, and a finished one keeps its result' => function (): void {
        [$broker] = Broker::cluster(1);
        $client = new Client([$broker->address]);
        $done = $client->add('q', 'x', unique: 'k', keep: 600);
        $broker->do('ACKJOB', $done, 'RESULT', '12 pages');
        Check::same([null, false, false], [$client->find('q', 'k'), $client->cancel($done), $client->cancelKey('q', 'k')]);
        $dead = $client->add('q', 'x', unique: 'k');
        $broker->do('BURY', $dead);
        Check::same([$dead, true], [$client->find('q', 'k'), $client->cancelKey('q', 'k')]);
        Check::same('12 pages', $client->wait($done)->result);
        Check::same('BADID', Check::throws(Refused::class, fn () => $client->cancel('order-7'))->class());
    },

    'options that conflict with replace are refused' => function () use ($scripted): void {
        $client = $scripted($node = new Scripted([]));
        $replace = ['unique' => 'k', 'replace' => true];
        $conflicts = [['unique' => ''], ['uniqueFor' => 1], ['async' => true], ['retry' => 0]];
        foreach ([...$conflicts, ['replace' => false, 'maxDelay' => 1]] as $options) {
            Check::throws(InvalidArgumentException::class, fn () => $client->add('q', 'x', ...$options + $replace));
        }
        Check::throws(InvalidArgumentException::class, fn () => $client->addMany('q', ['x', 'y'], ...$replace));
        Check::same([], $node->commands->lines());
    },

    'a replace is repeated only if the caller allows it' => function () use ($scripted, $count): void {
        $client = $scripted($node = new Scripted(['/^ADDJOB/' => ['?', '?', '+id']]));
        Check::throws(Unanswered::class, fn () => $client->add('q', 'x', unique: 'k', replace: true));
        Check::same('id', $client->add('q', 'x', unique: 'k', replace: true, repeat: true));
        Check::same(3, $count($node, '/^ADDJOB q x 5000 UNIQUE k REPLACE$/'));
    },

    'a missing answer is not taken for a missing job' => function () use ($scripted): void {
        [$lost, $other] = Broker::cluster(2);
        $client = new Client([$other->address], log: new Lines());
        $id = (new Client([$lost->address]))->add('q', 'x', unique: 'k', replicate: 1, delay: 600);
        $lost->kill();
        $calls = [fn () => $client->find('q', 'k'), fn () => $client->cancelKey('q', 'k'), fn () => $client->cancel($id)];
        foreach ($calls as $call) {
            Check::same('INCOMPLETE', Check::throws(Refused::class, $call)->class());
        }
        $node = new Scripted(['/^DELJOB/' => ['?', ':0']]);
        Check::throws(Unanswered::class, fn () => $scripted($node)->cancel($id));
    },

    'of several jobs, the newest is found and all are cancelled' => function () use ($scripted, $count, $page): void {
        $client = $scripted($node = new Scripted([
            '/^JSCAN 0/' => $page(7, ['a' => 1], '+incomplete: no answer from n'),
            '/^JSCAN 7/' => $page(0, ['b' => 3, 'c' => 2]),
            '/^DELJOB/' => [':0', ':3'], // as if they were replaced meanwhile
        ]));
        Check::same(['b', true], [$client->find('q', 'k'), $client->cancelKey('q', 'k')]);
        Check::same(2, $count($node, '/^DELJOB b c a UNFINISHED CLUSTER$/'));
    },

    'Laravel gives a job a key' => function () use ($laravel, $drain): void {
        [$broker, $queue] = $laravel();
        $first = $queue->push((new Keyed('first'))->withKey(7));
        Check::same([$first, $first], [$queue->push((new Keyed('dropped'))->withKey(7)), $queue->find(null, 7)]);
        $last = $queue->later(3600, (new Keyed('last'))->withKey(7, replace: true, maxDelay: 1));
        $other = $queue->push((new Keyed('cancelled'))->withKey(''));
        $queue->pushOn('mail', (new Keyed('cancelled'))->withKey(7));
        Check::same([true, true], [$queue->cancel($other), $queue->cancelKey('mail', 7)]);
        Check::until('the job is due', fn (): bool => $broker->show($last, 'state') === 'queued');
        Check::same(['last'], $drain());
    },

    'Laravel finds the key of listeners, mail, notifications and events' => function () use ($laravel): void {
        [$broker, $queue] = $laravel();
        $jobs = [
            'shipped 7' => new CallQueuedListener(Shipped::class, 'handle', ['7']),
            'shipped' => new SendQueuedMailable(new Shipped()),
            'shipped bob sms' => new SendQueuedNotifications('bob', new Shipped(), ['sms']),
            '8' => new BroadcastEvent((object) ['disqoKey' => 8]),
        ];
        foreach ($jobs as $key => $job) {
            Check::same("$key", $broker->show($queue->push($job), 'unique'));
        }
    },

    'Laravel refuses keys that cannot work' => function () use ($laravel): void {
        [$broker, $queue] = $laravel();
        $inBatch = (new Keyed())->withKey('k');
        $inBatch->batchId = 'b';
        $mistakes = [
            fn () => $queue->push($inBatch),
            fn () => $queue->push(new SendQueuedNotifications('bob', (object) ['disqoKey' => 'k'], ['sms'])),
            fn () => (new Keyed())->withKey([]),
            fn () => (new Keyed())->withKey('', replace: true),
            fn () => (new Keyed())->withKey('k', maxDelay: 1),
        ];
        array_map(fn (Closure $mistake) => Check::throws(InvalidArgumentException::class, $mistake), $mistakes);
    },

    'a release keeps the key, and yields to a newer job' => function () use ($laravel, $work, $drain): void {
        [$broker, $queue] = $laravel();
        foreach ([fn (Keyed $job) => $job->release(), fn () => throw new LogicException('no')] as $end) {
            $id = $queue->push((new Keyed('old'))->withKey('k', replace: true));
            $work($end);
            Check::same($id, $queue->find(null, 'k'));
            $work(function (Keyed $job) use ($queue, $end): void {
                $queue->push((new Keyed('new'))->withKey('k', replace: true));
                $end($job);
            });
            Check::same(['new'], $drain());
        }
    },

    'queue:retry neither is dropped nor replaces a job' => function () use ($laravel, $drain): void {
        [$broker, $queue] = $laravel();
        $queue->push((new Keyed('old'))->withKey('k', replace: true));
        $failed = $queue->pop();
        $failed->delete();
        $queue->push((new Keyed('new'))->withKey('k', replace: true));
        $queue->pushRaw($failed->getRawBody());
        Check::same(['new', 'old'], $drain());
    },

    'a step of a chain keeps only a key that is safe' => function () use ($laravel, $work, $drain): void {
        [$broker, $queue, $log] = $laravel();
        $steps = [new Keyed('none'), (new Keyed('own'))->withKey('own'), (new Keyed('replaces'))->withKey('k', true)];
        $queue->push((new Keyed('head'))->withKey('k')->chain([(new Keyed('same'))->withKey('k'), ...$steps]));
        $work(fn () => null);
        Check::same(null, $queue->find(null, 'k'));
        $newer = $queue->later(600, (new Keyed('newer'))->withKey('k'));
        $work(fn () => null);
        $work(fn () => null);
        Check::same(true, $queue->find(null, 'own') !== null);
        Check::same([['own', 'replaces'], $newer], [$drain(), $queue->find(null, 'k')]);
        Check::same(1, count($log->messages));
        $id = $queue->push((new Keyed('again'))->withKey('own')); // no FOR has reserved the key
        Check::same('queued', $broker->show($id, 'state'));
    },

    'a cancelled job of Laravel is neither released nor stored as failed' => function () use ($laravel, $work): void {
        [$broker, $queue, $log] = $laravel();
        $failures = 0;
        $queue->getContainer()->make('events')->listen(JobFailed::class, function () use (&$failures): void {
            $failures++;
        });
        foreach ([1, 9] as $tries) {
            $id = $queue->push((new Keyed())->chain([new Keyed()]));
            $work(function (Keyed $keyed) use ($queue, $id, &$seen): void {
                $keyed->job->progress('42%');
                Check::until('the progress shows', fn (): bool => $queue->progress($id) === '42%');
                $queue->cancel($id);
                $isGone = fn (): bool => $this->consumer->isGone($this->delivery); // the handler does not see it
                Check::until('the worker knows', fn (): bool => $isGone->call($keyed->job));
                $seen = $id;
                throw new LogicException('no');
            }, $tries);
            Check::same([$id, 0, null, []], [$seen, $failures, $queue->pop(), $log->messages]);
        }
    },
];
