<?php

declare(strict_types=1);

namespace Disqo\Laravel;

use Disqo\Client;
use Disqo\Consumer;
use Disqo\DisqoException;
use Disqo\Job;
use Disqo\Log;
use stdClass;

/**
 * Puts a job back into its queue.
 *
 * A NACK keeps the job's place and TTL. That is wrong in two cases: without a delay, the job would come again before
 * the jobs that it may be waiting for, and after a long delay it would have expired. Then a successor is added instead.
 * Its payload has the attempts so far, as with Redis, and the id of the first job.
 *
 * The settings of a queue can need the NACK all the same: ORDERED for the place, and BREAKER and MAXTRIES to see the
 * failure. BACKOFF applies if Laravel asks for no delay.
 */
final class Releaser
{
    /** The field of a successor's payload that has the id. */
    public const FIRST_ID = 'disqoId';

    public function __construct(
        private readonly Client $client,
        private readonly Consumer $consumer,
        private readonly Terms $terms,
        private readonly Log $log,
    ) {
    }

    /** @param bool $deleted whether the job is acknowledged already, so that only a successor brings it back */
    public function release(Job $job, int $attempts, int $delay, bool $deleted): void
    {
        $settings = $this->client->queueSettings($job->queue);
        $ordered = isset($settings['ordered']); // it would refuse a successor with a delay
        $backsOff = $delay === 0 && isset($settings['backoff']);
        $countsFailures = $backsOff || isset($settings['breaker']) || ($settings['maxtries'] ?? 0) > 0;
        $mayMove = !$ordered && !$job->isLost();
        $needsSuccessor = $mayMove && match (true) {
            $countsFailures => $this->expiresMeanwhile($job, $delay),
            default => $delay === 0 || $this->wouldExpire($job, $delay),
        };
        if (($deleted || $needsSuccessor) && $this->replace($job, $attempts, $ordered ? 0 : $delay)) {
            return;
        }
        $this->consumer->finish($job, 'NACK', ...($backsOff ? [] : ['DELAY', min($delay, Client::LONGEST_TTL)]));
    }

    private function expiresMeanwhile(Job $job, int $delay): bool
    {
        $shown = $delay === 0 ? null : $this->client->show($job->id);
        return $shown !== null && $shown['ttl'] <= $delay + $shown['retry'];
    }

    private function wouldExpire(Job $job, int $delay): bool
    {
        $left = $this->client->show($job->id)['ttl'] ?? null;
        return $left !== null && $this->terms->expiresEarly($job->queue, $left, $delay);
    }

    /** Returns false if there is no successor. */
    private function replace(Job $job, int $attempts, int $delay): bool
    {
        $payload = json_decode($job->body);
        if (!$payload instanceof stdClass) {
            return false;
        }
        $payload->attempts = $attempts;
        $payload->{self::FIRST_ID} ??= $job->id;
        $body = json_encode($payload, JSON_UNESCAPED_UNICODE | JSON_PRESERVE_ZERO_FRACTION);
        if ($body === false) {
            return false;
        }
        try {
            $this->consumer->replace($job, $body, $this->terms->of($job->queue, $body, $delay));
            return true;
        } catch (DisqoException $e) {
            $context = ['error' => $e->getMessage()] + $job->context();
            $this->log->warning('a released job cannot be added anew, so it keeps its place and TTL', $context);
            return false;
        }
    }
}
