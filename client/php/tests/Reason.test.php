<?php

/** A reason has the error on its first line, and then the stack trace. */

declare(strict_types=1);

use Disqo\Bury;
use Disqo\Client;
use Disqo\Fail;
use Disqo\Reason;
use Disqo\Retry;
use Disqo\Tests\Broker;
use Disqo\Tests\Check;
use Disqo\Worker;
use Psr\Log\NullLogger;

// Returns an error that was made below so many frames.
$deep = function (int $depth, string $message, ?Throwable $previous = null) use (&$deep): Throwable {
    return $depth === 0 ? new LogicException($message, 0, $previous) : $deep($depth - 1, $message, $previous);
};

return [
    'the error comes first, and then the trace' => function (): void {
        [$broker] = Broker::cluster(1);
        $client = new Client([$broker->address]);
        $text = "a\r\nb\nc";
        foreach ([new LogicException($text), new Bury($text), new Fail($text), new Retry(1, reason: $text)] as $error) {
            $id = $client->add('q', 'x', maxTries: 1, keep: 600);
            $stop = function () use (&$worker): void {
                $worker->stop();
            };
            $worker = new Worker($client, ['q'], fn () => throw $error, log: new NullLogger(), done: $stop);
            $worker->run();
            Check::same('a b c', $client->wait($id)->reason);
            $beginning = "a b c\n  " . $error::class . ' at ' . __FILE__;
            Check::same(true, str_starts_with($broker->show($id, 'reason'), $beginning));
        }
    },

    'the nearest frames survive, and no character is split' => function () use ($deep): void {
        $message = str_repeat('€', 9000);
        $reason = Reason::of($message, $deep(500, $message));
        Check::same(1, preg_match('/^€{170}\n€{1365}\n  LogicException at /u', $reason));
        Check::same(8192, strlen($reason));
    },

    'a cause survives a long trace, and arguments are left out' => function () use ($deep): void {
        $reason = Reason::of('no', $deep(500, 'secret', new RangeException('root')));
        Check::same(true, str_contains($reason, "  ...\nCaused by: root\n  RangeException at "));
        Check::same(false, str_contains($reason, 'secret'));
    },
];
