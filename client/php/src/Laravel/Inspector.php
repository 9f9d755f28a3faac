<?php

declare(strict_types=1);

namespace Disqo\Laravel;

use Closure;
use Disqo\Client;
use Illuminate\Queue\Jobs\InspectedJob;
use Illuminate\Support\Collection;

/**
 * Lists and counts jobs for pendingJobs(), totalSize() and their relatives, which Laravel has from version 13 on.
 *
 * @internal
 */
final class Inspector
{
    /** The states of Laravel. If the copies of a job disagree, the lower one is right: that node has the job. */
    public const PENDING = 0;
    public const DELAYED = 1;
    public const RESERVED = 2;

    public function __construct(private readonly Client $client, private readonly string $prefix)
    {
    }

    /**
     * Returns the jobs in a state. As with Redis, they are grouped by queue, and the oldest of a queue is first.
     *
     * @param ?string $queue the name in the broker; null: all queues of the connection
     * @param ?string $shownAs the name that the caller gave
     * @return Collection<int, InspectedJob>
     */
    public function jobs(int $state, ?string $queue = null, ?string $shownAs = null): Collection
    {
        $copies = $this->client->atEachNode(fn (Closure $call): array => $this->scan($call, $state, $queue));
        return (new Collection(array_merge(...$copies)))
            ->sortByDesc('state')
            ->keyBy('id') // the last copy stays
            ->where('state', $state)
            ->sort(fn (array $a, array $b): int => strcmp($a['queue'], $b['queue']) ?: $a['ctime'] <=> $b['ctime'])
            ->map(fn (array $job): InspectedJob => InspectedJob::fromPayload(
                $job['body'],
                $job['attempts'],
                $shownAs ?? substr($job['queue'], strlen($this->prefix)),
            ))
            ->values();
    }

    /** Returns the sum of fields of QSTAT over all queues of the connection, in the whole cluster. */
    public function total(string ...$fields): int
    {
        $total = 0;
        foreach ($this->queues() as $queue) {
            $stats = Client::fields($this->client->call(['QSTAT', $queue, 'CLUSTER']));
            $total += array_sum(array_intersect_key($stats, array_flip($fields)));
        }
        return $total;
    }

    /**
     * Lets the broker collect the names, because this client may reach only one node.
     *
     * @return array<string>
     */
    private function queues(): array
    {
        $names = $this->client->call(['QSCAN', 0, 'BUSYLOOP', 'CLUSTER'])[1];
        return array_filter(array_unique($names), fn (string $name): bool => str_starts_with($name, $this->prefix));
    }

    /**
     * Returns the copies of jobs at one node.
     *
     * @param Closure(list<string|int>): mixed $call
     * @return list<array<string, mixed>>
     */
    private function scan(Closure $call, int $state, ?string $queue): array
    {
        $options = ['COUNT', 1000, 'REPLY', 'all', 'STATE', 'queued'];
        array_push($options, ...($state === self::PENDING ? [] : ['STATE', 'active']));
        array_push($options, ...($queue === null ? [] : ['QUEUE', $queue]));
        [$cursor, $jobs] = ['0', []];
        do {
            [$cursor, $replies] = $call(['JSCAN', $cursor, ...$options, 'LOCAL']);
            foreach (array_map(Client::fields(...), $replies) as $job) {
                $payload = json_decode($job['body'], true);
                if (str_starts_with($job['queue'], $this->prefix) && is_array($payload)) {
                    $jobs[] = $this->describe($call, $job);
                }
            }
        } while ((string) $cursor !== '0');
        return $jobs;
    }

    /**
     * @param Closure(list<string|int>): mixed $call
     * @param array<string, mixed> $job the fields of SHOW
     * @return array<string, mixed> the same with the state and the attempts of Laravel
     */
    private function describe(Closure $call, array $job): array
    {
        $attempts = Payload::uncountedAttempts($job['body'], $job['id'], 0);
        if ($attempts + $job['nacks'] + $job['additional-deliveries'] > 0) { // JSCAN shows no tries and backing-off
            $job += Client::fields($call(['SHOW', $job['id'], 'FULL', 'LOCAL']));
            $attempts = Payload::uncountedAttempts($job['body'], $job['id'], intdiv($job['generation'] ?? 0, 2));
        }
        $waits = ($job['backing-off'] ?? 0) === 1 || $job['ctime'] / 1e9 + $job['delay'] > microtime(true);
        $state = $job['state'] === 'queued' ? self::PENDING : ($waits ? self::DELAYED : self::RESERVED);
        $attempts += ($job['tries'] ?? 0) + ($state === self::RESERVED ? 1 : 0);
        return ['state' => $state, 'attempts' => $attempts] + $job;
    }
}
