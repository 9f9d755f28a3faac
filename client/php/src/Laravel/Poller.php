<?php

declare(strict_types=1);

namespace Disqo\Laravel;

use Disqo\Client;
use Disqo\Clock;
use Disqo\Consumer;
use Disqo\Job;
use Disqo\Unanswered;
use Disqo\Unreachable;
use Illuminate\Queue\WorkerOptions;

/**
 * Decides how long pop() waits. Laravel asks for one queue after another, in order of priority, and begins a new round
 * after each job. So an empty queue must answer at once.
 *
 * In a cluster, "empty" may only mean that the jobs are still at another node. While a queue is polled often, other
 * nodes send its jobs unasked. Otherwise (at the first poll, after a pause, and when the jobs that came are used up)
 * they need a moment, and pop() waits for them. Each queue has a budget for that, so it cannot slow the others down.
 *
 * Under a rate, a queue looks empty between any two jobs, and a worker that sleeps then would miss most of its turns.
 * So at the end of an empty round, such a worker waits at the broker for all its queues, instead of sleeping.
 *
 * @internal
 */
final class Poller
{
    /** A budget begins with so many seconds, and never has more. */
    private const BUDGET = 0.15;

    /** A budget grows by so many seconds with each job of its queue, and by this share of the time that passes. */
    private const PER_JOB = 0.002;
    private const SHARE = 0.02;

    /** For so many seconds after a poll, a node takes jobs from others. The broker's limit is 0.5. */
    private const FRESH = 0.4;

    /** Seconds that pop() takes if no node answers, so that a worker with --sleep=0 does not spin. */
    private const OUTAGE_PAUSE = 0.2;

    /** Bounds of the wait that replaces --sleep, in seconds. The worker reacts to signals only after it. */
    private const SHORTEST_IDLE = 1.0;
    private const LONGEST_IDLE = 3.0;

    /** Seconds that one poll spends on jobs that do not run. The worker reacts to signals only after it. */
    private const SKIP_TIME = 1.0;

    /** So many queues are remembered. */
    private const QUEUES_MAX = 1000;

    /** @var array<string, array{float, float, bool}> by queue: its budget, the last poll, whether that gave a job */
    private array $polls = [];

    /** @var array<string, true> the queues that were empty in this round */
    private array $round = [];

    private bool $laterQueueHadJob = false;

    /** @var ?array{WorkerOptions, mixed} the options whose sleep is 0 until the next poll, and the user's value */
    private ?array $skippedSleep = null;

    /** @param float $blockFor seconds that the first queue of a round waits for a job */
    public function __construct(
        private readonly Client $client,
        private readonly Consumer $consumer,
        private readonly float $blockFor,
        private readonly Carrier $carrier,
    ) {
    }

    /**
     * Returns null also if no node answers, so that the worker goes on.
     *
     * @param ?int $index the position of the queue in the round; Laravel says it from version 11 on
     * @param ?WorkerOptions $worker at the last queue of a round. Then the job may be of any queue in $asked
     * @param list<string> $asked the queues for which the worker has asked in this round
     */
    public function next(string $queue, ?int $index, ?WorkerOptions $worker, array $asked): ?Job
    {
        if ($this->skippedSleep !== null) {
            [$options, $sleep] = $this->skippedSleep;
            [$options->sleep, $this->skippedSleep] = [$sleep, null];
        }
        if (isset($this->round[$queue]) || count($this->round) >= self::QUEUES_MAX) {
            $this->round = [];
        }
        $first = ($index ?? count($this->round)) === 0;
        $blocks = $first && $this->blockFor > 0 && !$this->laterQueueHadJob;
        try {
            $job = $this->poll($queue, $blocks ? $this->blockFor : 0.0) ?? $this->idle($asked, $worker);
        } catch (Unanswered | Unreachable) { // the client has logged it
            Clock::sleep(self::OUTAGE_PAUSE);
            $job = null;
        }
        if ($first || $job !== null) {
            $this->laterQueueHadJob = !$first;
        }
        $this->round = $job === null ? $this->round + [$queue => true] : [];
        return $job;
    }

    /**
     * Waits in place of the worker's sleep, if one of its queues has a rate.
     *
     * @param list<string> $queues
     */
    private function idle(array $queues, ?WorkerOptions $worker): ?Job
    {
        if ($worker === null || array_filter($queues, $this->hasRate(...)) === []) {
            return null;
        }
        $job = $this->fetch($queues, max(self::SHORTEST_IDLE, min((float) $worker->sleep, self::LONGEST_IDLE)));
        if ($job === null) {
            [$this->skippedSleep, $worker->sleep] = [[$worker, $worker->sleep], 0];
        }
        return $job;
    }

    private function hasRate(string $queue): bool
    {
        $settings = $this->client->queueSettings($queue);
        return isset($settings['rate']) || isset($settings['grouprate']);
    }

    /**
     * Returns the next job that is to be run.
     *
     * @param list<string> $queues
     */
    private function fetch(array $queues, float $wait): ?Job
    {
        $job = $this->consumer->next($queues, $wait);
        $until = Clock::now() + self::SKIP_TIME;
        while ($job !== null && $this->skips($job)) {
            $job = Clock::now() < $until ? $this->consumer->next($queues, 0) : null;
        }
        return $job;
    }

    /** Deals with a job that is not due (see Terms::ofFollowUp()) or is a Carrier, and returns whether it was one. */
    private function skips(Job $job): bool
    {
        $early = Payload::secondsUntilDue($job->body);
        if ($early > 0) {
            $this->consumer->finish($job, 'NACK', 'DELAY', $early, 'FREE');
        }
        return $early > 0 || $this->carrier->unload($job);
    }

    private function poll(string $queue, float $block): ?Job
    {
        $job = $this->fetch([$queue], $block);
        if ($this->client->isSingleNode()) {
            return $job;
        }
        $now = Clock::now();
        [$budget, $last, $hadJob] = $this->polls[$queue] ?? [self::BUDGET, -INF, false];
        $budget = min($budget + ($now - $last) * self::SHARE + ($hadJob ? self::PER_JOB : 0), self::BUDGET);
        $mayBeElsewhere = $hadJob || $now - $last > self::FRESH;
        if ($job === null && $mayBeElsewhere && $budget > $block) {
            $job = $this->fetch([$queue], $budget);
            $budget = max(0.0, $budget - (Clock::now() - $now));
        }
        if (count($this->polls) >= self::QUEUES_MAX) {
            $this->polls = [];
        }
        $this->polls[$queue] = [$budget, Clock::now(), $job !== null];
        return $job;
    }
}
