<?php

/** Does what `artisan queue:work` does. Arguments: settings of the connection in JSON, queues, --tries. */

declare(strict_types=1);

use Disqo\Tests\Reporter;
use Illuminate\Queue\Worker;
use Illuminate\Queue\WorkerOptions;

$app = (require __DIR__ . '/laravel.php')(json_decode($argv[1], true));

$worker = new Worker($app->make('queue'), $app->make('events'), new Reporter(), fn (): bool => false);
$options = new WorkerOptions(sleep: 0.1, timeout: 60, maxTries: (int) ($argv[3] ?? 1));
exit($worker->daemon('disqo', $argv[2], $options));
