<?php

/** The option spread. With 60 clients, the chance that one of three nodes gets none is below 1e-10. */

declare(strict_types=1);

use Disqo\Client;
use Disqo\Clock;
use Disqo\Laravel\DisqoQueue;
use Disqo\Mark;
use Disqo\Tests\Broker;
use Disqo\Tests\Check;
use Disqo\Tests\Lines;
use Disqo\Tests\Process;
use Disqo\Tests\Record;
use Disqo\Tests\Scripted;
use Disqo\Tests\Task;
use Psr\Log\NullLogger;

$app = require __DIR__ . '/laravel.php';
$connect = fn (Broker $node, array $more = []): DisqoQueue =>
    $app($more + ['nodes' => $node->address, 'spread' => true])->make('queue')->connection();

$nodeOf = fn (Client $client): string => $client->call(['HELLO'])[1];
$set = function (array $values): array {
    sort($values);
    return array_values(array_unique($values));
};
$ids = fn (Broker ...$nodes): array => $set(array_map(fn (Broker $node): string => $node->do('HELLO')[1], $nodes));
$spreading = fn (array $addresses, mixed ...$more): Client =>
    new Client($addresses, ...$more, connectTimeout: 30, log: new NullLogger(), spread: true);
$many = fn (Closure $make): array => array_map($make, range(1, 60));

// Lets the time pass after which a client asks for the nodes again, and tries those that have failed.
$later = function (Client $client): Client {
    foreach ((fn () => $this->nodes->inOrder())->call($client) as $node) {
        $node->listAt = $node->notUntil = 0.0;
        $connection = (fn (): ?object => $this->connection)->call($node);
        $connection && (fn () => $this->repliedAt = min($this->repliedAt, Clock::now() - 11))->call($connection);
    }
    return $client;
};
$connected = fn (array $nodes, string $pattern): array =>
    array_map(fn (Broker $node): bool => preg_match($pattern, $node->do('CLIENT', 'LIST')) === 1, $nodes);

// A node whose HELLO lists only the node at another address.
$listing = function (string $address, int $priority): Scripted {
    $row = fn (string $id, string $host): string =>
        "*4\r\n+$id\r\n$" . strlen($host) . "\r\n$host\r\n+" . explode(':', $address)[1] . "\r\n+$priority";
    $hello = "*4\r\n:1\r\n+a\r\n{$row('a', '')}\r\n{$row('b', '127.0.0.1')}";
    return new Scripted(['/^HELLO/' => $hello, '/^ECHO/' => '+a']);
};

return [
    'first commands reach all nodes, only with the option' => function () use ($nodeOf, $set, $ids, $spreading, $many): void {
        $nodes = Broker::cluster(3);
        [$first, $second] = array_column($nodes, 'address');
        Check::same($ids(...$nodes), $set($many(fn () => $nodeOf($spreading([$first])))));
        Check::same($ids($nodes[0]), $set($many(fn () => $nodeOf(new Client([$first, $second])))));
        $undiscovered = $many(fn () => $nodeOf($spreading([$first, $second], discover: false)));
        Check::same($ids($nodes[0], $nodes[1]), $set($undiscovered));
    },

    'a client from settings() has the same node, but a forked child its own' => function () use ($nodeOf, $set, $ids, $spreading, $many): void {
        $nodes = Broker::cluster(3);
        $client = $spreading([$nodes[0]->address]);
        $own = $nodeOf($client);
        Check::same([$own], $set($many(fn () => $nodeOf(new Client(...$client->settings())))));
        $record = new Record();
        $many(function () use ($client, $record, $nodeOf): void {
            $child = pcntl_fork();
            if ($child === 0) {
                try {
                    mt_srand(1);
                    Record::add($record->file, $nodeOf($client));
                } finally {
                    posix_kill(getmypid(), SIGKILL); // the destructors would stop the brokers
                }
            }
            pcntl_waitpid($child, $status);
        });
        Check::same($ids(...$nodes), $set($record->lines()));
        Check::same($own, $nodeOf($client));
    },

    'clients leave a leaving node, and find a new one' => function () use ($nodeOf, $set, $ids, $spreading, $many, $later): void {
        $name = 'php-' . bin2hex(random_bytes(4));
        $nodes = array_map(fn (): Broker => new Broker($name), range(1, 3));
        Broker::join($nodes[0], $nodes[1]);
        $clients = $many(fn () => $spreading([$nodes[0]->address]));
        $used = fn (): array => $set(array_map($nodeOf, array_map($later, $clients)));
        Check::same($ids($nodes[0], $nodes[1]), $used());
        Broker::join(...$nodes);
        $nodes[0]->do('CLUSTER', 'LEAVING', 'yes');
        Check::until('the clients have moved', fn (): bool => $used() === $ids($nodes[1], $nodes[2]));
    },

    'a client returns to its node, and keeps a held job' => function () use ($nodeOf, $ids, $spreading, $later, $connected): void {
        $nodes = Broker::cluster(3);
        [$own] = $ids($nodes[2]);
        do {
            $client = $spreading([$nodes[0]->address], name: 'mover');
        } while ($nodeOf($client) !== $own);
        $hold = fn (): string => $client->fetch(['GETJOB', 'TIMEOUT', 60_000, 'HELD', 'FROM', 'q'], 90, held: true)[0][1];
        $nodes[2]->stop();
        $first = $client->add('q', 'a');
        Check::same($first, $hold());
        $nodes[2]->start();
        Check::until('the client is back', fn (): bool => $nodeOf($later($client)) === $own);
        Check::same(true, in_array(true, $connected(array_slice($nodes, 0, 2), '/ name=mover /'), true));
        Check::same(1, $client->tell('ACKJOB', $first));
        Check::same($later($client)->add('q', 'b'), $hold());
        Check::until('the others are left', fn (): bool => $connected($nodes, '/ name=mover /') === [false, false, true]);
    },

    'workers do each job once' => function () use ($spreading): void {
        $nodes = Broker::cluster(3);
        $record = new Record();
        $start = fn (string $held): Process =>
            Process::php('worker.php', "{$nodes[0]->folder}/workers", $nodes[0]->address, 'q', $record->file, '5', $held, 'spread');
        $workers = [$start(''), $start('held')];
        $bodies = ['sleep 1', ...array_map(fn (int $i): string => "ok $i", range(1, 30))];
        array_map(fn (string $body): string => $spreading([$nodes[0]->address])->add('q', $body), $bodies);
        Check::until('all jobs are done', fn (): bool => $record->count('done ok') === count($bodies));
        Check::same(count($bodies), count(preg_grep('/^begin/', $record->lines())));
    },

    'an address out of reach is tried once, by one client' => function () use ($listing): void {
        $silent = new Scripted(['/^HELLO/' => '', '/^CLIENT/' => '']);
        [$configured, $log] = [$listing($silent->address, 1), new Lines()];
        $ask = fn (Scripted $node): string => (new Client([$node->address], log: $log, spread: true))->call(['ECHO', 'x']);
        $mark = new Mark("out of reach $silent->address");
        try {
            Check::same('a', $ask($configured));
            (new Mark($silent->address))->clear(); // the usual pause is over
            Check::same(['a', 'a'], [$ask($configured), $ask($configured)]);
            Check::until('the trial is recorded', fn (): bool => $silent->commands->has('HELLO'));
            Check::same(1, count($log->messages));
            $ask($listing($silent->address, 100)); // so the node was at fault, and gets a trial when it is healthy again
            Check::same(null, $mark->read());
        } finally {
            $mark->clear();
        }
    },

    'a client returns to its node although a trial has timed out there' => function () use ($nodeOf, $ids, $spreading, $later): void {
        $nodes = Broker::cluster(2);
        [$home] = $ids($nodes[1]);
        do {
            $client = $spreading([$nodes[0]->address]);
        } while ($nodeOf($client) !== $home);
        $nodes[1]->stop();
        Check::same($ids($nodes[0]), [$nodeOf($client)]);
        $nodes[1]->start();
        Check::until('the node is back', fn (): bool => array_column(array_slice($nodes[0]->do('HELLO'), 2), 3) === ['1', '1']);
        $mark = new Mark("out of reach {$nodes[1]->address}");
        $mark->set(300); // as after a slow start
        try {
            $nodeOf($later($client));
            Check::same($home, $nodeOf($later($client)));
        } finally {
            $mark->clear();
        }
    },

    'Laravel sends a TTL of 100 years, unless the user has set one' => function () use ($connect): void {
        [$broker] = Broker::cluster(1);
        $years = fn (string $id): int => (int) round($broker->show($id, 'ttl') / (365 * 86400));
        $push = fn (array $more, string $queue, int $delay = 0): string =>
            $connect($broker, $more)->pushRaw('{"job":"a","data":[]}', $queue, ['delay' => $delay]);
        $broker->do('QSET', 'ordered', 'TTL', Client::LONGEST_TTL);
        Check::same([100, 100, 100, 2, 136, 136, 136], array_map($years, [
            $push([], 'q'), $push([], 'q', 50 * 365 * 86400), $push([], 'q', Client::LONGEST_TTL),
            $push(['ttl' => 365 * 86400], 'q', 365 * 86400),
            $push(['ttl' => Client::LONGEST_TTL], 'own'), $push([], 'ordered'), $push(['spread' => ''], 'unset'),
        ]));
        $job = $connect($broker)->pop('q');
        $job->release(50 * 365 * 86400);
        Check::same(100, $years($job->getJobId()));
        Check::throws(InvalidArgumentException::class, fn () => $connect($broker, ['spread' => 'sometimes']));
    },

    'Laravel counts, clears and runs the jobs of all nodes' => function () use ($connect): void {
        $nodes = Broker::cluster(4);
        $record = new Record();
        $fill = function (int $delay) use ($nodes, $connect, $record): void {
            foreach ($nodes as $i => $node) {
                $connect($node, ['discover' => false])->later($delay, new Task($record->file, "$i", failures: 1, tries: 2));
            }
        };
        array_map($fill, [0, 600]);
        Check::same([1, 1, 1, 1], array_map(fn (Broker $node): int => $node->do('QLEN', 'default', 'LOCAL'), $nodes));
        $queue = $connect($nodes[0]);
        Check::until('all jobs are counted', fn (): bool => [$queue->size(), $queue->delayedSize()] === [8, 4]);
        Check::same(8, $queue->clear('default'));
        Check::until('no job is left', fn (): bool => $queue->size() === 0);
        $fill(0);
        $settings = json_encode(['nodes' => $nodes[0]->address, 'spread' => true]);
        $worker = Process::php('laravel-worker.php', "{$nodes[0]->folder}/workers", $settings, 'default');
        Check::until('all jobs are done', fn (): bool => count(preg_grep('/^end/', $record->lines())) === 4);
    },
];
