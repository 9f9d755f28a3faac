<?php

/** The broker's URL, in the client and in Laravel. */

declare(strict_types=1);

use Disqo\Client;
use Disqo\Refused;
use Disqo\Tests\Broker;
use Disqo\Tests\Check;
use Disqo\Tests\Process;
use Disqo\Tests\Record;
use Disqo\Tests\Task;
use Disqo\Unreachable;
use Psr\Log\NullLogger;

$app = require __DIR__ . '/laravel.php';
$password = 'p@ss,w/o?r#d%41+:; é';
$login = 'shop%40eu:' . strtr(rawurlencode($password), ['%2B' => '+']) . '@';

// Lets nodes accept only TLS, adds a limited user, and returns the certificate.
$secure = function (Broker ...$nodes) use ($password): string {
    $ca = "{$nodes[0]->folder}/ca.pem";
    $key = "{$nodes[0]->folder}/key.pem";
    $command = [
        'openssl', 'req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes',
        '-subj', '/CN=test', '-addext', 'subjectAltName=IP:127.0.0.1', '-keyout', $key, '-out', $ca,
    ];
    Check::same(0, proc_close(proc_open($command, [2 => ['null']], $pipes)));
    foreach ($nodes as $node) {
        $node->secure($ca, $key);
        $node->do('ACL', 'SETUSER', 'shop@eu', 'on', ">$password", '~default', '+@produce', '+@consume', '+show');
    }
    return $ca;
};

$ofLaravel = fn (array $settings): array =>
    (fn () => $this->client->settings())->call($app($settings)->make('queue')->connection());

return [
    'TLS, a login and discovery' => function () use ($secure, $login, $password): void {
        $nodes = Broker::cluster(3);
        $ca = $secure(...$nodes);
        $address = $nodes[0]->address;
        $log = new NullLogger();
        $untrusting = Client::fromUrl("disqos://$login$address", log: $log);
        Check::throws(Unreachable::class, fn () => $untrusting->call(['PING']));
        $old = "disqos://shop%40eu:old@$address?ssl_ca_certs=/none";
        Check::same('PONG', Client::fromUrl($old, password: $password, tls: ['cafile' => $ca])->call(['PING']));

        putenv("DISQO_URL= disqos://$login$address?ssl_ca_certs=$ca\n");
        try {
            $client = Client::fromEnv(log: $log, password: null, user: '');
        } finally {
            putenv('DISQO_URL');
        }
        Check::same('NOPERM', Check::throws(Refused::class, fn () => $client->add('other', 'x'))->class());
        $nodes[0]->stop();
        Check::same('PONG', $client->call(['PING']));
    },

    'a worker of Laravel needs only the URL' => function () use ($app, $secure, $login): void {
        [$broker] = Broker::cluster(1);
        [$gone] = Broker::cluster(1);
        $gone->stop();
        $settings = ['nodes' => "disqos://$login$gone->address,$broker->address?ssl_ca_certs={$secure($broker)}"];
        $record = new Record();
        $queue = $app($settings)->make('queue')->connection();
        $id = $queue->push(new Task($record->file, 'a'));
        $worker = Process::php('laravel-worker.php', "$broker->folder/workers", json_encode($settings), 'default');
        Check::until('the task is done', fn (): bool => $record->has('end a') && $broker->show($id, 'state') === null);
    },

    'the parts of a URL' => function (): void {
        $same = fn (Client $client, string $url) => Check::same($client->settings(), Client::fromUrl($url)->settings());
        $same(new Client(), ' ');
        $same(new Client(['a:7711'], user: 'u'), 'disqo://u@a/?spread=');
        $same(new Client(['a:1', '[::1]:7711'], password: 'p:0', discover: false), ':p:0@a:1, [::1]?discover=false,');
        $same(new Client(['a:1', 'b:2', 'c:7711'], '0', 'u', []), 'disqos://u:0@a:1,disqos://u:0@b:2,DISQOS://c:');
        Check::same((new Client())->settings(), Client::fromEnv()->settings());
        $_ENV['DISQO_URL'] = 'disqo://a?spread=true';
        try {
            Check::same([true, false], [Client::fromEnv()->spreads(), Client::fromEnv(spread: false)->spreads()]);
        } finally {
            unset($_ENV['DISQO_URL']);
        }
    },

    'only settings of Laravel that are given override the URL' => function () use ($ofLaravel): void {
        $url = 'disqos://u:p@a:1,b:2?spread=true&discover=false';
        $parts = fn (array $settings): array => array_values(array_intersect_key(
            $ofLaravel($settings),
            array_flip(['password', 'user', 'tls', 'discover', 'spread']),
        ));
        Check::same(['p', 'u', [], false, true], $parts(['nodes' => $url, 'password' => '', 'spread' => '']));
        Check::same(['p', 'u', [], false, true], $parts(['nodes' => explode(',', $url)]));
        $given = ['password' => 'q', 'tls' => ['peer_name' => 'n'], 'discover' => 'true', 'spread' => false];
        Check::same(['q', 'u', ['peer_name' => 'n'], true], $parts(['nodes' => $url] + $given));
        Check::same(['tls://a:1', '/run/a@b.sock'], $ofLaravel(['nodes' => 'tls://a:1,/run/a@b.sock'])['nodes']);
    },

    'a bad URL gets advice without its password' => function () use ($ofLaravel): void {
        $advice = [
            'redis://:s3cret@a' => 'must begin with disqo', 'disqo://:s3cret@' => 'not host:port',
            'disqo://:s3cret@a:65536' => 'not host:port', 'disqo://::1' => 'brackets', 'disqo://[a]' => 'brackets',
            'disqo://u:s3cret/x@a' => 'percent-encode', 'disqo://u:1/s3cret@a' => 'path',
            'disqo://u:1#s3cret@a' => 'percent-encode', 'disqo://u:1?s3cret@a' => 'percent-encode',
            'disqo://u:1?s3cret=x@a' => 'unknown option:', 'disqo://u:1,s3cret@a' => 'different logins',
            'disqo://:s3cret%@a' => '%25', 'disqo://a,disqos://b' => 'mixes', 'disqo://a;disqo://b' => 'use a comma',
            'disqo://a?password=s3cret' => 'unknown option "password"', 'disqo://a?spread=1' => 'spread=true or',
            'disqo://a?spread=true,b?spread=false' => 'two different', 'disqo://a?ssl_ca_certs=ca.pem' => 'disqos://',
            'disqos://a?ssl_ca_certs=/none' => 'PEM file: /none', 'disqos://a?ssl_ca_certs=/' => 'PEM file',
        ];
        $check = function (string $advice, Closure $read): void {
            $message = Check::throws(InvalidArgumentException::class, $read)->getMessage();
            Check::same($message, str_contains($message, $advice) ? str_replace('s3cret', '', $message) : $advice);
        };
        foreach ($advice as $url => $text) {
            $check($text, fn () => Client::fromUrl($url));
            $check($text, fn () => $ofLaravel(['nodes' => $url]));
        }
        $check('names no node', fn () => Client::fromUrl(','));
        $check('by name', fn () => Client::fromUrl('disqo://a', 's3cret'));
        $check('fromUrl', fn () => new Client(['disqo://:s3cret@a']));
    },
];
