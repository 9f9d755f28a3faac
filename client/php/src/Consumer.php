<?php

declare(strict_types=1);

namespace Disqo;

/** Gets one job at a time, keeps its lease, and tells the broker how the job ended. */
final class Consumer
{
    /** Seconds until a command is sent again after an error, and the longest time. Both are doubled and random. */
    private const FIRST_PAUSE = 0.1;
    private const LONGEST_PAUSE = 5.0;

    private readonly Lease $lease;

    /** The delivery of a finished job whose ACKJOB no node took. It is repeated before the next job is fetched. */
    private ?string $unacknowledged = null;

    /** @param bool $held whether jobs return to their queue as soon as this process is gone */
    public function __construct(
        private readonly Client $client,
        private readonly Log $log,
        private readonly bool $held = false,
    ) {
        $this->lease = new Lease($client, $held);
    }

    /**
     * Waits up to $wait seconds for a job of one of the queues. The first queue that has one is used. With 0, it takes
     * only a job that is at this node already.
     *
     * @param list<string> $queues
     */
    public function next(array $queues, float $wait): ?Job
    {
        $this->lease->release();
        $this->lease->prepare();
        $this->repeatAcknowledgement();
        $time = $wait > 0 ? ['TIMEOUT', max(1, (int) ($wait * 1000))] : ['NOHANG'];
        $words = ['GETJOB', 'WITHTRIES', ...$time, 'WITHCOUNTERS', 'WITHTOKEN'];
        array_push($words, ...($this->held ? ['HELD'] : []), ...['FROM'], ...$queues);
        $reply = $this->client->fetch($words, $wait + Client::ANSWER_TIME, $this->held);
        if (!$reply) {
            return null;
        }
        [$queue, $id, $body] = $reply[0];
        $counters = Client::fields(array_slice($reply[0], 3));
        $tries = $counters['tries'] ?? $counters['nacks']; // a node of version 0.2 does not count tries
        $job = new Job($id, $queue, $body, $tries, $counters['token'], $this->lease);
        $this->lease->hold($job->delivery(), $tries);
        return $job;
    }

    /**
     * Sends the command that ends a job to one node after another until one answers, or the lease is over.
     *
     * @param string|int ...$options what follows the id
     */
    public function finish(Job $job, string $command, string|int ...$options): void
    {
        $end = Clock::now() + $this->lease->release($job->delivery());
        for ($pause = self::FIRST_PAUSE;; $pause = self::longer($pause)) {
            try {
                $this->client->tell($command, $job->delivery(), $options);
                return;
            } catch (DisqoException $e) {
                $final = $e instanceof Refused && !$e->isTransient();
                if ($final || Clock::now() + $pause > $end) {
                    $this->unacknowledged = $command === 'ACKJOB' && !$final ? $job->delivery() : null;
                    $context = ['command' => $command, 'error' => $e->getMessage()] + $job->context();
                    $this->log->error('the broker did not hear how a job ended, so it may come again', $context);
                    return;
                }
            }
            Clock::sleep($pause);
        }
    }

    /**
     * Replaces a job by a new one, for what NACK cannot do: extend the TTL, or move the job to the end of its queue.
     * The new job is added first, so a crash in between causes a duplicate. It throws if the job is not replaced.
     *
     * @param array<string, mixed> $options of Client::add()
     */
    public function replace(Job $job, string $body, array $options): void
    {
        $this->client->add($job->queue, $body, ...$options, repeat: true);
        $this->finish($job, 'ACKJOB');
    }

    private function repeatAcknowledgement(): void
    {
        if ($this->unacknowledged === null) {
            return;
        }
        try {
            $this->client->tell('ACKJOB', $this->unacknowledged);
        } catch (Refused $e) { // it must not keep the worker from other jobs
            $this->log->error('the broker refused a late acknowledgement', ['error' => $e->getMessage()]);
        }
        $this->unacknowledged = null;
    }

    /** Returns the pause after this one, in seconds. */
    public static function longer(float $pause): float
    {
        return min($pause * random_int(150, 250) / 100, self::LONGEST_PAUSE);
    }
}
