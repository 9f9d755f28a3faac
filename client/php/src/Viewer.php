<?php

declare(strict_types=1);

namespace Disqo;

use Closure;

/**
 * Gets the fields of SHOW FULL for a job. It begins with LOCAL, because CLUSTER waits for a frozen node.
 *
 * @internal
 */
final class Viewer
{
    public function __construct(
        private readonly Nodes $nodes,
        private readonly Failover $failover,
        private readonly string $id,
    ) {
    }

    /** @return ?array<string, mixed> the job as its owner sees it */
    public function current(): ?array
    {
        try {
            $job = $this->failover->run($this->show('LOCAL'));
        } catch (DisqoException) {
            return null;
        }
        try {
            $job = $job === null || self::mayBeCopy($job) ? $this->askCluster() : $job;
        } catch (DisqoException $e) {
            $job = match (true) {
                !$e instanceof Refused, $e->isTransient() => $this->failover->run($this->show('CLUSTER')),
                $e->mayHaveRun() => throw $e, // INCOMPLETE
                default => null, // the user may not see the job's queue
            };
        }
        return match ($job['state'] ?? null) {
            'acked' => null, // it has ended, but stays while a holder is down
            'delayed' => array_replace($job, ['state' => 'active']), // only CLUSTER tells these apart
            default => $job,
        };
    }

    /** @return ?array<string, mixed> */
    public function nearestCopy(): ?array
    {
        try {
            return $this->failover->run($this->show('LOCAL')) ?? $this->askCluster();
        } catch (DisqoException) {
            return null;
        }
    }

    /**
     * A node calls its copy of a queued job active.
     *
     * @param array<string, mixed> $job
     */
    private static function mayBeCopy(array $job): bool
    {
        return count($job['nodes-delivered'] ?? []) > 1 && $job['state'] === 'active' && !isset($job['worker-addr']);
    }

    /** @return ?array<string, mixed> */
    private function askCluster(): ?array
    {
        return $this->failover->at($this->nodes->usable()[0], $this->show('CLUSTER'));
    }

    /** @return Closure(Node): ?array<string, mixed> */
    private function show(string $scope): Closure
    {
        return function (Node $node) use ($scope): ?array {
            $fields = Client::fields($node->call(['SHOW', $this->id, 'FULL', $scope], Client::ANSWER_TIME));
            return isset($fields['queue']) ? $fields : null; // an acknowledgement without its job has none
        };
    }
}
