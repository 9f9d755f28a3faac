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
use Illuminate\Container\Container;
use Throwable;

/**
 * Keeps follow-ups in the broker while their queue takes no jobs, so that no worker waits for it.
 *
 * A job that has done its work is not acknowledged then. It goes back with the follow-ups in its payload, which even a
 * paused queue accepts. Whichever worker gets such a carrier adds the follow-ups instead of running it. If the job has
 * ended already, a new job in its queue is the carrier. Only if that is refused too, the Backlog has the follow-up.
 *
 * @internal
 */
final class Carrier
{
    /** A carrier waits for this share of the time that it has waited so far, within these bounds in seconds. */
    private const PAUSE_SHARE = 0.1;
    private const SHORTEST_PAUSE = 2;
    private const LONGEST_PAUSE = 60;

    /** The payload of a new carrier. */
    private const EMPTY_PAYLOAD = ['job' => self::class, 'displayName' => self::class, 'data' => []];

    public readonly Backlog $backlog;

    public function __construct(
        private readonly Client $client,
        private readonly Consumer $consumer,
        private readonly Terms $terms,
        private readonly Log $log,
    ) {
        $this->backlog = new Backlog($log);
    }

    /**
     * Turns a job that is done into a carrier. Returns false if the broker refuses that.
     *
     * @param non-empty-list<Step> $steps
     */
    public function load(Job $job, array $steps): bool
    {
        $payload = Payload::carrying($job->body, $steps);
        return $payload !== null && $this->postpone($job, 0, $payload);
    }

    /** Keeps a follow-up of a job that has ended. */
    public function adopt(Job $ended, Step $step): void
    {
        $queue = $ended->queue;
        $key = $step->keyTime === null ? hash('md5', $step->payload) : $step->key; // steps may share a given key
        $empty = json_encode(self::EMPTY_PAYLOAD + ['uuid' => hash('md5', $key)]);
        $payload = (string) Payload::carrying($empty, [$step]);
        $carrier = new Step(null, $queue, $payload, time(), 0, "$key:carrier", Consumer::CALL_KEY_TIME);
        $client = $this->client;
        $terms = $this->terms;
        $isKept = static fn (): bool => self::adds($step, $client, $terms) || self::adds($carrier, $client, $terms);
        $this->backlog->add($isKept, ['queue' => $step->queue] + $ended->context());
    }

    /** If a job is a carrier, it adds those of its follow-ups that the broker takes now, and returns true. */
    public function unload(Job $job): bool
    {
        try {
            $steps = Payload::carried($job->body);
            $left = array_filter($steps, fn (Step $step): bool => !self::adds($step, $this->client, $this->terms));
        } catch (Throwable $e) { // also if this application has no such connection
            $this->log->error('a follow-up is refused, so the job that carries it is dead', $job->context(), $e);
            $this->consumer->finish($job, 'BURY', ...Failure::reason("a follow-up is refused: {$e->getMessage()}"));
            return true;
        }
        if ($left !== []) {
            $this->wait($job, array_values($left), count($left) < count($steps));
        } elseif ($steps !== []) {
            $this->consumer->finish($job, 'ACKJOB');
        }
        return $steps !== [];
    }

    /**
     * @param non-empty-list<Step> $left
     * @param bool $areFewer whether other steps were added. They must leave the payload, because their keys expire
     */
    private function wait(Job $job, array $left, bool $areFewer): void
    {
        $waited = time() - $left[0]->dispatchedAt;
        $seconds = (int) max(self::SHORTEST_PAUSE, min($waited * self::PAUSE_SHARE, self::LONGEST_PAUSE));
        if (!$this->postpone($job, $seconds, $areFewer ? Payload::carrying($job->body, $left) : null)) {
            $this->consumer->waitForRoom($job);
        }
    }

    private function postpone(Job $job, int $seconds, ?string $payload): bool
    {
        $isNew = (json_decode($job->body, true)['job'] ?? null) === self::class; // so it has no place in any order
        $yields = $isNew || !isset($this->client->queueSettings($job->queue)['ordered']);
        $ttl = $this->terms->of($job->queue, $job->body, $seconds)['ttl'];
        $retry = new Retry($seconds, $payload, free: true, yieldPlace: $yields, ttl: $ttl);
        return $this->consumer->offer($job, 'NACK', ...$retry->options());
    }

    /** Returns false if the step may be accepted later. It throws if it never will. */
    private static function adds(Step $step, Client $client, Terms $terms): bool
    {
        try {
            if ($step->connection === null) {
                $step->add($client, $terms);
            } else {
                $queues = Caller::worker()?->getManager() ?? Container::getInstance()->make('queue');
                $queues->connection($step->connection)->addStep($step);
            }
            return true;
        } catch (DisqoException $e) {
            return Remedy::for($e) === Remedy::GiveUp ? throw $e : false;
        }
    }
}
