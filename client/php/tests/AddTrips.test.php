<?php

/** The round trips of an add. */

declare(strict_types=1);

use Disqo\Client;
use Disqo\Refused;
use Disqo\Tests\Broker;
use Disqo\Tests\Check;
use Disqo\Tests\Scripted;
use Disqo\Tests\Tap;
use Disqo\Unanswered;
use Disqo\Unreachable;
use Psr\Log\NullLogger;

$app = require __DIR__ . '/laravel.php';
$connect = fn (string ...$addresses): Client =>
    new Client($addresses, connectTimeout: 60, log: new NullLogger(), discover: false);

// Lets time pass for the first node and the settings of the queues. The connection stays fresh, so it needs no PING.
$age = function (Client $client, int $seconds): void {
    $node = (fn () => $this->nodes->inOrder()[0])->call($client);
    $node->listAt -= $seconds;
    $connection = (fn () => $this->connection)->call($node);
    (fn () => $this->repliedAt = $this->repliedAtByWall = INF)->call($connection);
    (function () use ($seconds): void {
        foreach (array_keys($this->known) as $queue) {
            $this->known[$queue]['fresh'] -= $seconds;
            $this->known[$queue]['usable'] -= $seconds;
        }
    })->call((fn () => $this->queueSettings)->call($client));
};

// On a machine that stalls, these reads may join any write, and a PING may come first.
$withoutRiders = fn (array $writes): array =>
    array_values(array_diff(preg_replace('/^(QGET |HELLO )+(?!CLIENT)/', '', $writes), ['PING']));
$ttlInMinutes = fn (Broker $broker, string $id): int => (int) round($broker->show($id, 'ttl') / 60);

return [
    'a new client greets, and then each add is one write' => function () use ($connect, $withoutRiders): void {
        [$broker] = Broker::cluster(1);
        $tap = new Tap($broker->address);
        $client = $connect($tap->address);
        $client->add('q', 'x');
        $client->add('q', 'x', unique: 'key');
        Check::same(2, count($client->addMany('q', ['x', 'y'])));
        Check::same(['HELLO CLIENT', 'ADDJOB', 'ADDJOB', 'MULTI ADDJOB ADDJOB EXEC'], $withoutRiders($tap->newWrites()));
    },

    'after a pause, an add checks its node first' => function () use ($connect): void {
        [$broker] = Broker::cluster(1);
        $tap = new Tap($broker->address);
        $client = $connect($tap->address);
        $client->add('q', 'x');
        $node = (fn () => $this->nodes->inOrder()[0])->call($client);
        (fn () => $this->repliedAt -= 1)->call((fn () => $this->connection)->call($node));
        $tap->newWrites();
        $client->add('q', 'x');
        Check::same(['PING', 'ADDJOB'], preg_replace('/^HELLO /', '', array_slice($tap->newWrites(), -2)));
    },

    'a new client reads the settings in its greeting' => function () use ($app, $connect, $withoutRiders, $ttlInMinutes): void {
        [$broker] = Broker::cluster(1);
        $broker->do('QSET', 'default', 'TTL', 6000);
        $tap = new Tap($broker->address);
        $client = $connect($tap->address);
        $queue = $app(['nodes' => $tap->address])->make('queue')->connection();
        foreach ([fn () => $client->add('default', 'x', delay: 600), fn () => $queue->later(600, 'a')] as $add) {
            Check::same([110, 110], [$ttlInMinutes($broker, $add()), $ttlInMinutes($broker, $add())]);
            Check::same(['HELLO CLIENT QGET', 'ADDJOB', 'ADDJOB'], $withoutRiders($tap->newWrites()));
        }
    },

    'after ten seconds, QGET and HELLO go with the add' => function () use ($app, $connect, $age, $ttlInMinutes): void {
        [$broker] = Broker::cluster(1);
        $tap = new Tap($broker->address);
        $plain = $connect($tap->address);
        $queue = $app(['nodes' => $tap->address])->make('queue')->connection();
        $cases = [
            [$plain, fn () => $plain->add('default', 'x', delay: 600)],
            [(fn () => $this->client)->call($queue), fn () => $queue->later(600, 'a')],
        ];
        foreach ($cases as [$client, $add]) {
            $broker->do('QSET', 'default', 'TTL', 6000);
            $add();
            $broker->do('QSET', 'default', 'TTL', 12000);
            $age($client, 10);
            $tap->newWrites();
            $add();
            Check::same(['QGET HELLO ADDJOB'], $tap->newWrites());
            Check::same(210, $ttlInMinutes($broker, $add()));
        }
    },

    'settings that are over a minute old are read first' => function () use ($connect, $age, $ttlInMinutes): void {
        [$broker] = Broker::cluster(1);
        $client = $connect($broker->address);
        $client->add('q', 'x', delay: 600);
        $broker->do('QSET', 'q', 'TTL', 600_000);
        $age($client, 61);
        Check::same(10_010, $ttlInMinutes($broker, $client->add('q', 'x', delay: 600)));
    },

    'queueSettings() is at most five seconds old' => function () use ($connect, $age): void {
        [$broker] = Broker::cluster(1);
        $client = $connect($broker->address);
        $client->queueSettings('q');
        $broker->do('QSET', 'q', 'TTL', 600);
        $age($client, 6);
        Check::same(600, $client->queueSettings('q')['ttl']);
    },

    'a refused QGET or HELLO does not affect the add' => function () use ($connect, $age): void {
        foreach (['-NOPERM no', '-TRYAGAIN later', '-LEAVING soon'] as $refusal) {
            $node = new Scripted([
                '/^QGET/' => ["*2\r\n+ttl\r\n:100", $refusal],
                '/^HELLO/' => ["*2\r\n:1\r\n+id", $refusal],
                '/^ADDJOB/' => '+id',
            ]);
            $client = $connect($node->address);
            $client->add('q', 'x', delay: 1);
            $age($client, 10);
            Check::same('id', $client->add('q', 'x', delay: 1));
            Check::same(2, $node->commands->count('ADDJOB q x 5000 DELAY 1 TTL 101'));
        }
    },

    'an add that crosses a clean stop behind HELLO goes to another node' => function () use ($connect, $age): void {
        $hello = "*2\r\n:1\r\n+id";
        $stops = new Scripted([
            '/^HELLO/' => [$hello, '-LEAVING This node is stopping, please connect to a different one'],
            '/^ADDJOB/' => ['+first', ''],
        ]);
        $other = new Scripted(['/^ADDJOB/' => '+other']);
        $client = $connect($stops->address, $other->address);
        $client->add('q', 'x');
        $age($client, 10);
        Check::same('other', $client->add('q', 'x'));
    },

    'a batch with a refused command adds nothing, and the client goes on' => function () use ($connect): void {
        [$broker] = Broker::cluster(1);
        $broker->do('CONFIG', 'SET', 'multi-max-commands', 2);
        $client = $connect($broker->address);
        $error = Check::throws(Refused::class, fn () => $client->addMany('q', ['a', 'b', 'c', 'd']));
        Check::same(true, str_contains($error->getMessage(), 'multi-max-commands'));
        $client->addMany('q', ['a', 'b']);
        Check::same(2, $client->call(['QLEN', 'q']));
    },

    'only the jobs of a batch that have not run go to another node' => function () use ($connect): void {
        $other = new Scripted(['/^EXEC/' => "*2\r\n+c\r\n+d", '/^(MULTI|ADDJOB)/' => '+e']);
        $add = function (array $replies) use ($connect, $other): array {
            $node = new Scripted($replies);
            return $connect($node->address, $other->address)->addMany('q', ['x', 'y']);
        };
        Check::same(['c', 'd'], $add(['/^MULTI/' => '-LEAVING This node is stopping', '/^(ADDJOB|EXEC)/' => '']));
        Check::same(['c', 'd'], $add(['/^MULTI/' => '+OK', '/^ADDJOB/' => ['+QUEUED', '-LEAVING bye']]));
        Check::throws(Unanswered::class, fn () => $add(['/^(MULTI|ADDJOB)/' => '+OK', '/^EXEC/' => 'no RESP']));
        Check::same(['a', 'b'], $add(['/^ADDJOB/' => ['+a', '+b']])); // MULTI is disabled
        Check::same(['a', 'e'], $add(['/^ADDJOB/' => ['+a', '-LEAVING bye']]));
        Check::same(['e', 'b'], $add(['/^(MULTI|ADDJOB)/' => '+OK', '/^EXEC/' => "*2\r\n-OOM full\r\n+b"]));
        $uncertain = ['/^(MULTI|ADDJOB)/' => '+OK', '/^EXEC/' => "*2\r\n-NOREPL Timeout\r\n-OOM full"];
        Check::same(true, Check::throws(Refused::class, fn () => $add($uncertain))->mayHaveRun());
        Check::same(2, $other->commands->count('EXEC'));
    },

    'an add is not sent on a connection that has ended' => function () use ($connect): void {
        [$broker] = Broker::cluster(1);
        foreach ([['x'], ['x', 'y']] as $bodies) {
            $client = $connect($broker->address);
            $client->add('q', 'x');
            $broker->kill();
            Check::throws(Unreachable::class, fn () => $client->addMany('q', $bodies));
            $broker->start();
        }
    },
];
