<?php

/** An application with Laravel. It has the arguments and the output of rails.rb. BATCHES names an SQLite file. */

declare(strict_types=1);

use Illuminate\{Bus, Config, Container\Container, Contracts, Database, Events, Queue};

require __DIR__ . '/../autoload.php';
foreach (['Psr/Log', 'Dotenv', 'Illuminate/Queue', 'Illuminate/Events', 'Illuminate/Bus', 'Illuminate/Config'] as $name) {
    require_once "$name/autoload.php";
}

/** Does what its name says. As a callback, it dispatches itself. */
final class Task implements Contracts\Queue\ShouldQueue
{
    use Bus\Batchable;
    use Bus\Queueable;
    use Queue\InteractsWithQueue;

    public int $tries = 3;

    public function __construct(string $queue, public string $messageGroup, public string $stage = '')
    {
        $this->onQueue($queue);
    }

    public function __invoke(): void
    {
        dispatch($this);
    }

    public function handle(): void
    {
        $this->note($this->stage . $this->attempts());
        match ([$this->messageGroup, $this->stage ?: $this->attempts()]) {
            ['failure', 1] => $this->fail(new RuntimeException('at once')),
            ['retry', 1], ['exhausted', 1], ['exhausted', 3], ['caught', 'a'] => throw new RuntimeException('as told'),
            ['release', 1], ['exhausted', 2] => $this->release(),
            ['release', 2] => $this->release(1),
            default => null,
        };
    }

    public function failed(): void
    {
        $this->note('failed');
    }

    private function note(string $text): void
    {
        echo "{$this->queue} $this->messageGroup $text\n";
    }
}

/** Chains call this function of the full framework. */
function dispatch(Task $task): void
{
    Container::getInstance()[Contracts\Bus\Dispatcher::class]->dispatch($task);
}

[[, $address, $step], $queues] = [$argv, array_slice($argv, 3)];
$app = Container::setInstance(new Container());
$app->instance(Contracts\Container\Container::class, $app);
$app->instance('config', new Config\Repository([
    'queue' => ['default' => 'disqo', 'connections' => ['disqo' => ['nodes' => $address]]],
]));
$events = $app->instance(Contracts\Events\Dispatcher::class, new Events\Dispatcher($app));
$manager = $app->instance('queue', new Queue\QueueManager($app));
$bus = $app->instance(Contracts\Bus\Dispatcher::class, new Bus\Dispatcher($app, $manager->connection(...)));
$database = new Database\SQLiteConnection(new PDO('sqlite:' . getenv('BATCHES')));
$database->statement('PRAGMA synchronous = OFF');
$batches = new Bus\DatabaseBatchRepository(new Bus\BatchFactory($manager), $database, 'batches');
$app->instance(Bus\BatchRepository::class, $batches);
(new Disqo\Laravel\DisqoServiceProvider($app))->register();

$names = ['success', 'failure', 'exhausted', 'retry', 'release'];
if ($step === 'add') {
    $database->statement('CREATE TABLE batches (id, name, total_jobs, pending_jobs, failed_jobs, failed_job_ids, '
        . 'options, created_at, cancelled_at, finished_at)');
    foreach ($queues as $queue) {
        $task = fn (string $name, string $stage = ''): Task => new Task($queue, $name, $stage);
        array_map('dispatch', array_map($task, $names));
        dispatch($task('chain', 'a')->chain([$task('chain', 'b'), $task('chain', 'c')]));
        $broken = $task('caught', 'a')->chain([$task('caught', 'never')]);
        $broken->chainCatchCallbacks = [$task('caught', 'catch')];
        dispatch($broken);
        $bus->batch([$task('batch', 'a'), $task('batch', 'b')])->then($task('batch', 'then'))->onQueue($queue)->dispatch();
    }
    exit;
}

$exceptions = new class implements Contracts\Debug\ExceptionHandler {
    public function report(Throwable $e): void
    {
        error_log($e->getMessage());
    }

    public function shouldReport(Throwable $e): bool
    {
        return true;
    }

    public function render($request, Throwable $e): void
    {
    }

    public function renderForConsole($output, Throwable $e): void
    {
    }
};
$worker = new Queue\Worker($manager, $events, $exceptions, fn (): bool => false);
$client = new Disqo\Client([$address]);
$left = $step === 'begin' ? count($names) * count($queues) : INF;
while ($left-- > 0 && $client->call(['JSCAN', 'BUSYLOOP', 'STATE', 'queued', 'STATE', 'active'])[1] !== []) {
    $worker->runNextJob('disqo', implode(',', $queues), new Queue\WorkerOptions(sleep: 0.05));
}
