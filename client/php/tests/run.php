<?php

/** Runs the tests. An argument selects a file, or the tests whose name contains it. Each file returns them by name. */

declare(strict_types=1);

require __DIR__ . '/bootstrap.php';

$argument = $argv[1] ?? '';
$files = is_file($argument) ? [realpath($argument)] : glob(__DIR__ . '/*.test.php');
$filter = is_file($argument) ? '' : $argument;
$failures = 0;
foreach ($files as $file) {
    foreach (require $file as $name => $test) {
        $name = basename($file, '.test.php') . ": $name";
        if (!str_contains($name, $filter)) {
            continue;
        }
        $start = microtime(true);
        try {
            $test();
            $result = 'ok  ';
        } catch (Throwable $e) {
            $result = 'FAIL';
            $failures++;
        }
        printf("%s %5.1f s  %s\n", $result, microtime(true) - $start, $name);
        if ($result === 'FAIL') {
            echo $e, "\n";
        }
        unset($e);
    }
}
exit($failures === 0 ? 0 : 1);
