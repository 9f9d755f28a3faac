<?php

declare(strict_types=1);

namespace Disqo\Laravel;

use Disqo\Client;
use Disqo\Consumer;
use Disqo\DisqoException;
use Disqo\Failure;
use Disqo\Job;
use Disqo\Log;
use Disqo\Remedy;
use Disqo\Retry;

/**
 * Puts a job back into its queue, as the same job. After an error that is a failure. Otherwise the job only waits: the
 * broker counts nothing, and the payload counts the attempt.
 *
 * If the broker refuses the new payload or TTL that a job needs, a successor replaces the job.
 *
 * @internal
 */
final class Releaser
{
    /** The field of a successor's payload that has the id of the first job. */
    public const FIRST_ID = 'disqoId';

    /** @var array<string, array<string, true>> the warnings that were logged, by queue */
    private array $warned = [];

    public function __construct(
        private readonly Client $client,
        private readonly Consumer $consumer,
        private readonly Terms $terms,
        private readonly Log $log,
        private readonly Carrier $carrier,
    ) {
    }

    /**
     * @param bool $deleted whether the job is acknowledged already, so that only a successor brings it back
     * @param ?string $error why the attempt has failed; null: the job only waits
     * @param bool $bounded whether Laravel limits the attempts, so that the job cannot block its group for ever
     */
    public function release(Job $job, int $attempts, int $delay, bool $deleted, ?string $error, bool $bounded): void
    {
        if ($deleted) {
            $this->replace($job, $attempts, $delay, deleted: true);
            return;
        }
        $settings = $this->client->queueSettings($job->queue);
        $ordered = isset($settings['ordered']);
        $payload = $error === null ? Payload::afterWait($job, $attempts) : null;
        $waits = $payload !== null;
        $backsOff = !$waits && $delay === 0 && isset($settings['backoff']);
        $plain = new Retry($backsOff ? null : $delay, reason: $error ?? 'released');
        // Without a delay, a job would come again before those that it may be waiting for.
        $yields = $ordered ? $waits && !$bounded : $delay === 0;
        $ttl = $this->terms->of($job->queue, $job->body, $delay)['ttl'];
        $retry = new Retry($plain->seconds, $payload, $plain->getMessage(), $waits, $yields, $ttl);
        $mayMove = !$ordered && !$job->isLost();
        if ($this->consumer->offerRetry($job, $retry, $retry->options())) {
            return;
        }
        $needsSuccessor = $mayMove && ($waits || $this->wouldExpire($job, $delay));
        if (!$needsSuccessor || !$this->replace($job, $attempts, $delay)) {
            $this->consumer->finish($job, 'NACK', ...$plain->options());
        }
    }

    /** Returns the limit that forbids releasing a job after an error. */
    public function limitReachedBy(Job $job): ?Limit
    {
        return Limit::reachedBy($job, $this->client);
    }

    /** Makes a job dead that has reached its limit. */
    public function giveUp(Job $job, Limit $limit, string $error): void
    {
        $advice = 'set it above --tries, or give the jobs $tries';
        $this->warnOnce($job, "MAXTRIES $limit->tries ends jobs that have attempts left: $advice");
        $last = new Retry(0, reason: $error, ttl: $this->terms->of($job->queue, $job->body, 0)['ttl']);
        if (!$limit->certain || !$this->consumer->offer($job, 'NACK', ...$last->options())) {
            $this->consumer->finish($job, 'BURY', ...Failure::reason($error));
        }
    }

    private function warnOnce(Job $job, string $message): void
    {
        if (!isset($this->warned[$job->queue][$message])) {
            $this->warned[$job->queue][$message] = true;
            $this->log->warning($message, ['queue' => $job->queue]);
        }
    }

    private function wouldExpire(Job $job, int $delay): bool
    {
        $left = $delay === 0 ? null : $this->client->showCopy($job->id)['ttl'] ?? null;
        return $left !== null && $this->terms->expiresEarly($job->queue, $left, $delay);
    }

    /** Returns false if there is no successor. That of a deleted job is its only copy, so the Carrier keeps it. */
    private function replace(Job $job, int $attempts, int $delay, bool $deleted = false): bool
    {
        $payload = Payload::ofSuccessor($job, $attempts);
        if ($payload === null) {
            return false;
        }
        try {
            $this->consumer->replace($job, ...$this->terms->ofFollowUp($job->queue, $payload, $delay));
            return true;
        } catch (DisqoException $e) {
            if ($deleted && Remedy::for($e) !== Remedy::GiveUp) {
                $key = [Consumer::keyOfSuccessor($job), Consumer::FOLLOW_UP_KEY_TIME];
                $this->carrier->adopt($job, new Step(null, $job->queue, $payload, time(), $delay, ...$key));
                return true;
            }
            $context = ['error' => $e->getMessage()] + $job->context();
            if ($deleted) {
                $this->log->error('a job was released after delete() and cannot be added anew: it is lost', $context);
            } else {
                $this->log->warning('a released job cannot be added anew, so it keeps its place and TTL', $context);
            }
            return false;
        }
    }
}
