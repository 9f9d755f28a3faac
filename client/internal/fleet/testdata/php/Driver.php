<?php

declare(strict_types=1);

namespace Fleet;

use Closure;
use Disqo\DisqoException;
use Disqo\Refused;
use Disqo\Unanswered;
use RuntimeException;

/** What the drivers for PHP and Laravel share. */
final class Driver
{
    /** Calls $add for each line of the input, and prints the outcome. */
    public static function addAll(Closure $add): void
    {
        while (($line = fgets(STDIN)) !== false) {
            try {
                $add(json_decode($line, true));
                echo "ok\n";
            } catch (DisqoException $e) {
                $uncertain = $e instanceof Refused ? $e->mayHaveRun() : $e instanceof Unanswered;
                echo $uncertain ? 'unanswered' : 'error', ' ', trim($e->getMessage()), "\n";
            }
        }
    }

    /** @param Closure(string): mixed $add adds a job with the worker's client */
    public static function act(string $action, string $name, Closure $add): void
    {
        if (in_array($action, ['hold', 'holdfail', 'kill'], true)) {
            self::gate($name);
        }
        if ($action === 'holdfail') {
            self::note('fail', $name);
        }
        match ($action) {
            'ok', 'hold' => null,
            'sleep' => usleep(4000),
            'fail', 'holdfail' => throw new RuntimeException('failed as asked'),
            'kill' => posix_kill(0, SIGKILL),
            'fork' => self::fork($name, $add),
        };
        self::note('done', $name);
    }

    public static function note(string $event, string $name): void
    {
        file_put_contents('notes', "$event $name\n", FILE_APPEND);
    }

    public static function gate(string $name): void
    {
        while (!file_exists("open-$name")) {
            usleep(20_000);
        }
    }

    private static function fork(string $name, Closure $add): void
    {
        if (pcntl_fork() === 0) {
            $add("ok $name-child");
            exit;
        }
        $sleeper = pcntl_fork();
        if ($sleeper === 0) {
            touch("open-$name-sleeper");
            while (true) {
                sleep(1);
            }
        }
        self::gate("$name-sleeper");
        posix_kill($sleeper, SIGTERM);
        do {
            $ended = pcntl_wait($status);
        } while ($ended > 0);
    }
}
