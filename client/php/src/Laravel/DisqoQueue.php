<?php

declare(strict_types=1);

namespace Disqo\Laravel;

use Closure;
use DateInterval;
use DateTimeInterface;
use Disqo\Client;
use Disqo\Consumer;
use Disqo\Log;
use Illuminate\Container\Container;
use Illuminate\Contracts\Queue\ClearableQueue;
use Illuminate\Contracts\Queue\Queue as QueueContract;
use Illuminate\Queue\Attributes\Delay;
use Illuminate\Queue\Queue;
use Illuminate\Support\Collection;
use UnitEnum;

/** A queue connection of Laravel. */
final class DisqoQueue extends Queue implements QueueContract, ClearableQueue
{
    private readonly Terms $terms;
    private readonly Consumer $consumer;
    private readonly Poller $poller;
    private readonly Releaser $releaser;
    private readonly Inspector $inspector;
    private readonly FollowUp $followUp;
    private readonly Carrier $carrier;

    /** The group of the job that runs. Jobs that it dispatches get it, so that a chain stays in its group. */
    private ?string $runningGroup = null;

    /** @var array<string, string> the queues that the worker has found empty in this round, by name in the broker */
    private array $asked = [];

    /**
     * @internal
     * @param ?int $retryAfter seconds until another worker gets a job if its worker was lost; null: see Terms
     * @param float $blockFor seconds that pop() waits for a job of the first queue; 0: not at all
     * @param ?int $ttl seconds that a job is kept after it was due; null: see Terms
     * @param string $prefix comes before the name of each queue in the broker
     * @param int $keep seconds that the broker keeps a job after its end; 0: as the queue says
     */
    public function __construct(
        private readonly Client $client,
        Log $log,
        private readonly string $default,
        ?int $retryAfter,
        float $blockFor,
        ?int $ttl,
        bool $afterCommit,
        private readonly string $prefix,
        int $keep,
    ) {
        $this->dispatchAfterCommit = $afterCommit;
        $this->terms = new Terms($client, $retryAfter, $ttl, $keep);
        $this->consumer = new Consumer($client, $log, waits: Caller::workerGoesOn(...));
        $this->followUp = new FollowUp($client, $this->terms, $log);
        $this->carrier = new Carrier($client, $this->consumer, $this->terms, $log);
        $this->poller = new Poller($client, $this->consumer, $blockFor, $this->carrier);
        $this->releaser = new Releaser($client, $this->consumer, $this->terms, $log, $this->carrier);
        $this->inspector = new Inspector($client, $prefix);
    }

    public function push($job, $data = '', $queue = null): mixed
    {
        return $this->later(null, $job, $data, $queue);
    }

    /** @param DateTimeInterface|DateInterval|int|null $delay */
    public function later($delay, $job, $data = '', $queue = null): mixed
    {
        $payload = $this->createPayload($job, $this->getQueue($queue), $data, $delay);
        $followUp = Caller::continuesWork(); // now, because after_commit adds the job later
        $step = $followUp && is_object($job) && !$job instanceof Closure ? serialize(clone $job) : null;
        $options = ['followUp' => $followUp, 'step' => $step, 'disqoKey' => Key::ofPayload($payload)];
        $add = fn (string $payload, mixed $queue, mixed $delay): string =>
            $this->pushRaw($payload, $queue, ['delay' => $delay] + $options);
        return $this->enqueueUsing($job, $payload, $queue, $delay, $add);
    }

    /** Adds jobs one after another, each with its own delay. Batches use it. */
    public function bulk($jobs, $data = '', $queue = null): void
    {
        foreach ((array) $jobs as $job) {
            $this->later(is_object($job) ? $this->delayOf($job) : null, $job, $data, $queue);
        }
    }

    /**
     * @param array{delay?: DateTimeInterface|DateInterval|int|null, followUp?: bool, step?: ?string, disqoKey?: ?Key}
     *     $options
     */
    public function pushRaw($payload, $queue = null, array $options = []): string
    {
        $delay = (int) $this->secondsUntil($options['delay'] ?? 0);
        $name = $this->getQueue($queue);
        $key = $options['disqoKey'] ?? null;
        if ($options['followUp'] ?? false) {
            $step = $options['step'] ?? $payload;
            return $this->followUp->add($name, $payload, $delay, $step, $this->connectionName, $key);
        }
        $terms = $this->terms->of($name, $payload, $delay) + ($key?->options() ?? []);
        return $this->client->add($name, $payload, ...$terms);
    }

    /** Returns the id of the unfinished job with a key, or null: see Client::find(). */
    public function find(mixed $queue, mixed $key): ?string
    {
        return $this->client->find($this->getQueue($queue), Declared::text($key, 'a key'));
    }

    /** Ends an unfinished job, and returns whether there was one: see Client::cancel(). */
    public function cancel(string $id): bool
    {
        return $this->client->cancel($id);
    }

    /** Like cancel(), for the jobs with a key. */
    public function cancelKey(mixed $queue, mixed $key): bool
    {
        return $this->client->cancelKey($this->getQueue($queue), Declared::text($key, 'a key'));
    }

    /** Returns what a running job has last given to `$this->job->progress()`, or null. */
    public function progress(string $id): ?string
    {
        return $this->client->progress($id);
    }

    /**
     * Tries once to add a follow-up that the Carrier of another connection has kept.
     *
     * @internal
     */
    public function addStep(Step $step): string
    {
        return $step->add($this->client, $this->terms);
    }

    /**
     * Returns null also if no node answers, so that the worker goes on.
     *
     * @param ?int $index the position of the queue in --queue
     */
    public function pop($queue = null, $index = null): ?DisqoJob
    {
        $this->carrier->backlog->repeat();
        [$last, $worker] = Caller::pollingWorker();
        $name = $this->getQueue($queue);
        $asked = $this->asked + [$name => $this->name($queue)];
        $endsRound = $worker === null || $queue === $last;
        $job = $this->poller->next($name, $index, $endsRound ? $worker : null, array_map('strval', array_keys($asked)));
        $this->asked = $endsRound || $job !== null ? [] : $asked;
        $this->runningGroup = Groups::ofPayload($job->body ?? '');
        if ($job === null) {
            return null;
        }
        return new DisqoJob(
            $this->container,
            $this->consumer,
            $job,
            (string) $this->connectionName,
            $asked[$job->queue],
            $this->releaser,
            $this->carrier,
        );
    }

    /** Returns how many jobs wait, are delayed or are being done, in the whole cluster. */
    public function size($queue = null): int
    {
        return array_sum($this->stats($queue, 'len', 'delayed', 'active'));
    }

    public function pendingSize($queue = null): int
    {
        return $this->stats($queue, 'len')[0];
    }

    public function delayedSize($queue = null): int
    {
        return $this->stats($queue, 'delayed')[0];
    }

    public function reservedSize($queue = null): int
    {
        return $this->stats($queue, 'active')[0];
    }

    /** Like size(), for all queues of the connection. */
    public function totalSize(): int
    {
        return $this->inspector->total('len', 'delayed', 'active');
    }

    public function totalPendingSize(): int
    {
        return $this->inspector->total('len');
    }

    public function totalDelayedSize(): int
    {
        return $this->inspector->total('delayed');
    }

    public function totalReservedSize(): int
    {
        return $this->inspector->total('active');
    }

    public function creationTimeOfOldestPendingJob($queue = null): ?int
    {
        $next = $this->client->call(['QPEEK', $this->getQueue($queue), 1, 'LOCAL'])[0][2] ?? '';
        $created = json_decode($next, true)['createdAt'] ?? null; // older than the job, if that was released or retried
        if (is_int($created) && $this->client->isSingleNode()) {
            return $created;
        }
        [$waiting, $age] = $this->stats($queue, 'len', 'oldest-age');
        $times = array_filter([$created, $waiting === 0 ? null : time() - $age], 'is_int');
        return $times === [] ? null : min($times);
    }

    public function pendingJobs(mixed $queue = null): Collection
    {
        return $this->inspector->jobs(Inspector::PENDING, $this->getQueue($queue), $this->name($queue));
    }

    public function delayedJobs(mixed $queue = null): Collection
    {
        return $this->inspector->jobs(Inspector::DELAYED, $this->getQueue($queue), $this->name($queue));
    }

    public function reservedJobs(mixed $queue = null): Collection
    {
        return $this->inspector->jobs(Inspector::RESERVED, $this->getQueue($queue), $this->name($queue));
    }

    public function allPendingJobs(): Collection
    {
        return $this->inspector->jobs(Inspector::PENDING);
    }

    public function allDelayedJobs(): Collection
    {
        return $this->inspector->jobs(Inspector::DELAYED);
    }

    public function allReservedJobs(): Collection
    {
        return $this->inspector->jobs(Inspector::RESERVED);
    }

    /** Deletes all jobs of a queue, also those that are delayed or being done. */
    public function clear($queue): int
    {
        $purge = ['QPURGE', $this->getQueue($queue)];
        if (!$this->client->spreads()) {
            return $this->client->call([...$purge, 'bcast']);
        }
        // bcast counts the copies at one node. With STATE, each node deletes and counts the jobs that it owns.
        $ofOwner = [...$purge, 'STATE', 'queued', 'STATE', 'active', 'STATE', 'dead', 'LOCAL'];
        $counts = $this->client->atEachNode(fn (Closure $call): int => $call($ofOwner));
        $this->client->call([...$purge, 'bcast']);
        return array_sum($counts);
    }

    /** Returns the name of a queue in the broker: after Queue::forward(), and with the prefix. */
    public function getQueue(mixed $queue): string
    {
        $name = $this->name($queue);
        $app = Container::getInstance();
        $routes = $app->bound('queue.routes') ? $app->make('queue.routes') : null;
        if ($routes !== null && method_exists($routes, 'forwardedQueue')) {
            $name = $routes->forwardedQueue($name, $this->connectionName);
        }
        return $this->prefix . $name;
    }

    /** @return array<string, mixed> */
    protected function createPayloadArray($job, $queue, $data = ''): array
    {
        $group = Groups::ofJob($job) ?? $this->runningGroup ?? '';
        $key = Key::ofJob($job);
        return parent::createPayloadArray($job, $queue, $data)
            + ($group === '' ? [] : [Groups::FIELD => $group])
            + ($key === null ? [] : [Key::FIELD => (array) $key]);
    }

    /** Returns the name of a queue in the application. */
    private function name(string|int|UnitEnum|null $queue): string
    {
        if ($queue instanceof UnitEnum) {
            $queue = $queue->value ?? $queue->name;
        }
        return (string) ($queue ?: $this->default);
    }

    /** From Laravel 13 on, a delay can also be an attribute of the class. */
    private function delayOf(object $job): mixed
    {
        return method_exists($this, 'getAttributeValue')
            ? $this->getAttributeValue($job, Delay::class, 'delay')
            : $job->delay ?? null;
    }

    /**
     * Returns statistics of a queue in the whole cluster, 0 if there is no such queue.
     *
     * @return list<int>
     */
    private function stats(mixed $queue, string ...$fields): array
    {
        $all = Client::fields($this->client->call(['QSTAT', $this->getQueue($queue), 'CLUSTER']));
        return array_map(fn (string $field): int => $all[$field] ?? 0, $fields);
    }
}
