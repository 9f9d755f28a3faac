<?php

declare(strict_types=1);

namespace Disqo\Laravel;

use Illuminate\Queue\QueueManager;
use Illuminate\Support\ServiceProvider;

/** Makes QUEUE_CONNECTION=disqo work. Laravel finds it by itself. */
final class DisqoServiceProvider extends ServiceProvider
{
    public function register(): void
    {
        $this->mergeConfigFrom(__DIR__ . '/config.php', 'queue.connections.disqo');
        $this->callAfterResolving('queue', function (QueueManager $queues): void {
            $queues->addConnector('disqo', function (): DisqoConnector {
                $log = $this->app->bound('log') ? $this->app->make('log') : null;
                return new DisqoConnector($log, $this->app->make('config')->get('database.redis') ?? []);
            });
        });
    }
}
