<?php

/** Workers name their connections. */

declare(strict_types=1);

use Disqo\Client;
use Disqo\Consumer;
use Disqo\Log;
use Disqo\ProcessName;
use Disqo\Tests\Broker;
use Disqo\Tests\Check;
use Disqo\Tests\Scripted;

return [
    'a connection is named again after a reconnect, and a name of the user stays' => function (): void {
        [$broker] = Broker::cluster(1);
        $client = new Client([$broker->address]);
        $consumer = new Consumer($client, new Log(null));
        $name = fn (): mixed => $consumer->next(['q'], 0) ?? $client->call(['CLIENT', 'GETNAME']);
        $client->call(['CLIENT', 'SETNAME', 'mailer']);
        Check::same('mailer', $name());
        $broker->do('CLIENT', 'KILL', 'TYPE', 'normal');
        Check::until('it has a name', fn (): bool => $name() === gethostname() . ':' . getmypid() . ':run.php');
    },

    'the connections for GETJOB, WORKING and NACK have one name' => function (): void {
        foreach ([ProcessName::get() => null, 'mailer' => 'mailer'] as $name => $given) {
            [$broker] = Broker::cluster(1);
            $client = new Client([$broker->address], name: $given);
            $client->add('q', 'x', retry: 1);
            $consumer = new Consumer($client, new Log(null), held: true);
            $job = $consumer->next(['q'], 5);
            $list = fn (): string => $broker->do('CLIENT', 'LIST');
            Check::until('the lease is renewed', fn (): bool => str_contains($list(), 'cmd=working'));
            $consumer->finish($job, 'NACK');
            Check::same(3, substr_count($list(), " name=$name "));
        }
    },

    'a name has only valid characters' => function (): void {
        [$script, $_SERVER['SCRIPT_NAME']] = [$_SERVER['SCRIPT_NAME'], '/srv/bü shop.php'];
        $name = ProcessName::get();
        $_SERVER['SCRIPT_NAME'] = $script;
        Check::same(gethostname() . ':' . getmypid() . ':b___shop.php', $name);
    },

    'a worker needs no name' => function (): void {
        $node = new Scripted([
            '/^CLIENT/' => '-NOPERM not for you',
            '/^GETJOB/' => "*1\r\n*9\r\n+q\r\n+id0\r\n+x\r\n+tries\r\n:0\r\n+token\r\n:7\r\n+kicks\r\n:0",
        ]);
        Check::same('id0', (new Consumer(new Client([$node->address]), new Log(null)))->next(['q'], 0)->id);
    },
];
