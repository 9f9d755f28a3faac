<?php

/** Connections through restarts and load balancers, and what a client leaves behind. */

declare(strict_types=1);

use Disqo\Address;
use Disqo\Client;
use Disqo\Consumer;
use Disqo\Laravel\DisqoConnector;
use Disqo\Log;
use Disqo\Refused;
use Disqo\Tests\Broker;
use Disqo\Tests\Check;
use Disqo\Tests\Lines;
use Disqo\Tests\Process;
use Disqo\Tests\Record;
use Disqo\Tests\Scripted;
use Disqo\Unanswered;
use Disqo\Unreachable;
use Psr\Log\NullLogger;

$app = require __DIR__ . '/laravel.php';

// Lets a minute pass for the connection to the first node.
$idle = function (Client $client): void {
    $node = (fn () => $this->nodes->inOrder()[0])->call($client);
    (fn () => $this->repliedAt -= 60)->call((fn () => $this->connection)->call($node));
};
$count = fn (Scripted $node, string $pattern): int => count(preg_grep($pattern, $node->commands->lines()));

return [
    'replies keep their types and bytes' => function (): void {
        [$broker] = Broker::cluster(1);
        $client = new Client([$broker->address]);
        $body = str_repeat("\r\n\0\$-1", 100_000);
        $id = $client->add('q', $body);
        Check::same([['q', $id, $body]], $client->call(['GETJOB', 'FROM', 'q']));
        $commands = [['PING'], ['ECHO', ''], ['QLEN', 'q'], ['SHOW', strtr($id, '0123', '1230')], ['LPOP', 'none']];
        $commands[] = ['GETJOB', 'NOHANG', 'FROM', 'q'];
        Check::same(['PONG', '', 0, false, false, []], array_map($client->call(...), $commands));
    },

    'a reply in another protocol is no reply' => function (): void {
        $node = new Scripted(['/^ADDJOB/' => 'HTTP/1.1 400 Bad Request']);
        Check::throws(Unanswered::class, fn () => (new Client([$node->address], log: new NullLogger()))->add('q', 'x'));
    },

    'floats are sent as phpredis sends them' => function (): void {
        [$broker] = Broker::cluster(1);
        $client = new Client([$broker->address]);
        foreach ([1798830000.123411, 0.1, 5.0, 1e15, 1e25, 1.5e-7, -0.0, INF, -INF] as $number) {
            Check::same($broker->do('ECHO', $number), $client->call(['ECHO', $number]));
        }
    },

    'addresses' => function (): void {
        $urls = [
            'a:1' => 'tcp://a:1', '[::1]:1' => 'tcp://[::1]:1', '::1:1' => 'tcp://[::1]:1', 'tls://a:1' => 'tls://a:1',
            'a:' => 'tcp://a:7711', 'a' => 'tcp://a:7711', ':1' => 'tcp://127.0.0.1:1', '/run/a:0' => 'unix:///run/a',
            'a: 1' => 'tcp://a:1', 'tcp://a:1/' => 'tcp://a:1', 'a:1/0' => 'tcp://a:1', '[::1]' => 'tcp://[::1]:7711',
            '/run/a:-1' => 'unix:///run/a',
        ];
        foreach ($urls as $address => $url) {
            Check::same($url, Address::url($address, false));
        }
    },

    'a dropped client closes its connection, also after an error' => function (): void {
        [$broker] = Broker::cluster(1);
        $ignoredArguments = ini_set('zend.exception_ignore_args', '0');
        gc_disable();
        try {
            $client = new Client([$broker->address], name: 'dropped');
            $client->fetch(['GETJOB', 'NOHANG', 'FROM', 'q'], 60);
            Check::throws(Refused::class, fn () => $client->add('q', 'x', replicate: 2, timeout: 0.1, repeat: true));
            $child = new Process(['sleep', '600'], "$broker->folder/child"); // it inherits the socket
            unset($client);
            Check::until('it is closed', fn (): bool => !str_contains($broker->do('CLIENT', 'LIST'), 'name=dropped'));
        } finally {
            gc_enable();
            ini_set('zend.exception_ignore_args', $ignoredArguments);
        }
    },

    'an empty setting is not set' => function () use ($app): void {
        [$broker] = Broker::cluster(1);
        $client = new Client(['', $broker->address], password: '', user: '', name: '');
        Check::same((new Client([$broker->address]))->settings(), $client->settings());
        $add = fn (): string => $client->add('q', 'x', unique: '', group: '');
        Check::same(true, $add() !== $add());
        Check::same([], (new Client(tls: ['cafile' => '', 'peer_name' => '', 'verify_peer' => '']))->settings()['tls']);

        $variables = ['DISQO_NODES' => " $broker->address, ", 'DISQO_QUEUE' => '', 'DISQO_DISCOVER' => ''];
        $_SERVER += $variables;
        try {
            $folder = dirname((new ReflectionClass(DisqoConnector::class))->getFileName());
            $settings = array_fill_keys(array_keys(require "$folder/config.php"), '');
            $queue = $app(['driver' => 'disqo'] + $settings)->make('queue')->connection();
        } finally {
            $_SERVER = array_diff_key($_SERVER, $variables);
        }
        $id = $queue->push('a');
        Check::same(['default', 60], [$broker->show($id, 'queue'), $broker->show($id, 'retry')]);
        Check::same((new Client([$broker->address]))->settings(), (fn () => $this->client->settings())->call($queue));
    },

    'LEAVING is followed by one more connection to a load balancer' => function () use ($count): void {
        $stops = '-LEAVING This node is stopping';
        $balancer = new Scripted(['/^ADDJOB/' => [$stops, '+id', $stops]]);
        $client = new Client([$balancer->address], log: new NullLogger());
        Check::same('id', $client->add('q', 'x'));
        Check::same(2, $count($balancer, '/^CLIENT CAPA leaving$/'));
        Check::throws(Unreachable::class, fn () => $client->add('q', 'x'));
        Check::same(4, $count($balancer, '/^ADDJOB/'));
    },

    'a node that has said LEAVING to an idle connection is used after its restart' => function (): void {
        [$broker] = Broker::cluster(1);
        $client = new Client([$broker->address], log: $log = new Lines());
        $client->add('q', 'x');
        foreach ([['x'], ['x', 'y']] as $bodies) {
            $broker->stop();
            $broker->start();
            $client->addMany('q', $bodies);
        }
        Check::same([4, []], [$broker->do('QLEN', 'q'), $log->messages]);
    },

    'a connection that was dropped silently is replaced' => function () use ($idle, $count): void {
        $balancer = new Scripted(['/^PING/' => '', '/^QLEN/' => ':1']);
        $client = new Client([$balancer->address], log: $log = new Lines());
        $client->call(['QLEN', 'q']);
        $idle($client);
        Check::same([1, 2, []], [$client->call(['QLEN', 'q']), $count($balancer, '/^HELLO/'), $log->messages]);
    },

    'adds in a row need no PING' => function (): void {
        [$broker] = Broker::cluster(1);
        $client = new Client([$broker->address]);
        Check::until('none is sent', function () use ($broker, $client): bool { // a stall of the machine causes one
            $before = $broker->calls('ping');
            array_map($client->add(...), ['q', 'q', 'q'], ['a', 'b', 'c']);
            return $broker->calls('ping') <= $before + 1;
        });
    },

    'no connection is idle while a job runs or is awaited' => function (): void {
        [$broker] = Broker::cluster(1);
        $client = new Client([$broker->address]);
        $id = $client->add('q', 'x', retry: 3600);
        $consumer = new Consumer($client, new Log(null), held: true);
        $job = $consumer->next(['q'], 60);
        $before = $broker->calls('ping');
        Check::same([], $client->fetch(['GETJOB', 'TIMEOUT', 5000, 'FROM', 'none'], 60));
        Check::same(0, $client->call(['QLEN', 'q']));
        Check::until('the lease is renewed again', fn (): bool => $broker->calls('working') > 1);
        Check::until('the held connection is busy', fn (): bool => $broker->calls('ping') > $before + 2);
        Check::same([false, 'active'], [$job->isLost(), $broker->show($id, 'state')]);
        $consumer->complete($job);
        $client->add('q', 'y');
        Check::same('y', $consumer->next(['q'], 60)->body);
    },

    'show finds a job at any node, and asks only its own node for a job that is there' => function (): void {
        [$own, $other] = Broker::cluster(2);
        $client = new Client([$own->address], discover: false);
        $far = $other->do('ADDJOB', 'far', 'x', 0, 'REPLICATE', 1);
        Check::until('it is found', fn (): bool => ($client->show($far)['queue'] ?? null) === 'far');
        $node = new Scripted(['/^SHOW/' => "*2\r\n+queue\r\n+near"]);
        Check::same(['queue' => 'near'], (new Client([$node->address]))->show('id'));
        Check::same(['SHOW id FULL LOCAL'], array_values(preg_grep('/^SHOW/', $node->commands->lines())));
    },

    'leases are renewed with the options of the worker\'s PHP' => function (): void {
        [$broker] = Broker::cluster(1);
        $broker->do('ADDJOB', 'q', 'gate', 0);
        $record = new Record();
        file_put_contents("$broker->folder/broken.php", '<?php exit(1);');
        file_put_contents("$broker->folder/php.ini", "auto_prepend_file=$broker->folder/broken.php");
        $options = ['-n', '-d', 'extension=pcntl', '-d', 'include_path=' . get_include_path()];
        $arguments = [__DIR__ . '/worker.php', $broker->address, 'q', $record->file, '60', ''];
        $command = ['env', "PHPRC=$broker->folder", PHP_BINARY, ...$options, ...$arguments];
        $worker = new Process($command, "$broker->folder/workers");
        Check::until('the lease is renewed', fn (): bool => $broker->calls('working') > 0);
    },
];
