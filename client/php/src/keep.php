<?php

/** The process that Lease starts. Its arguments are the process ID of the worker, and "held" if jobs are held. */

declare(strict_types=1);

use Disqo\Keeper;

ini_set('display_errors', 'stderr'); // the standard output is for Lease

spl_autoload_register(function (string $class): void {
    $file = __DIR__ . '/' . substr($class, strlen('Disqo\\')) . '.php';
    if (str_starts_with($class, 'Disqo\\') && is_file($file)) {
        require $file;
    }
});

if (function_exists('pcntl_signal')) {
    // They may reach all processes of a group, and a job may still run.
    foreach ([SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2] as $signal) {
        pcntl_signal($signal, SIG_IGN);
    }
}

$child = function_exists('pcntl_fork') ? pcntl_fork() : -1;
if ($child <= 0) {
    fwrite(STDOUT, $child === 0 ? "ready\ndetached\n" : "ready\nattached\n");
    (new Keeper(STDIN, STDOUT, isset($argv[2]), (int) $argv[1]))->run();
}
