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

    /** @param bool $held whether jobs return to their queue as soon as this process is gone */
    public function __construct(
        private readonly Client $client,
        private readonly Log $log,
        private readonly bool $held = false,
    ) {
        $this->lease = new Lease($client, $held);
    }

    /**
     * Waits up to $wait seconds for a job of one of the queues. The first queue that has one is used.
     *
     * @param list<string> $queues
     */
    public function next(array $queues, float $wait): ?Job
    {
        $this->lease->release();
        $this->lease->prepare();
        $words = ['GETJOB', 'TIMEOUT', max(1, (int) ($wait * 1000)), 'WITHCOUNTERS', 'WITHTOKEN'];
        array_push($words, ...($this->held ? ['HELD'] : []), ...['FROM'], ...$queues);
        $limit = $wait + Client::ANSWER_TIME;
        $reply = $this->held ? $this->client->hold($words, $limit) : $this->client->call($words, $limit);
        if (!$reply) {
            return null;
        }
        [$queue, $id, $body, , $nacks, , $more, , $token] = $reply[0]; // the words between them are names
        $job = new Job($id, $queue, $body, $nacks + $more, $token, $this->lease);
        $this->lease->hold($job->delivery());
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
                if ($e instanceof Refused || Clock::now() + $pause > $end) {
                    $context = ['command' => $command, 'error' => $e->getMessage()] + $job->context();
                    $this->log->error('the broker did not hear how a job ended, so it comes again', $context);
                    return;
                }
            }
            Clock::sleep($pause);
        }
    }

    /** Returns the pause after this one, in seconds. */
    public static function longer(float $pause): float
    {
        return min($pause * random_int(150, 250) / 100, self::LONGEST_PAUSE);
    }
}
