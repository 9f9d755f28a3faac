<?php

declare(strict_types=1);

namespace Disqo;

use LengthException;
use Throwable;

/** Gets one job at a time, keeps its lease, and tells the broker how the job ended. */
final class Consumer
{
    /** Seconds until a command is sent again after an error, and the longest time. Both are doubled and random. */
    private const FIRST_PAUSE = 0.1;
    private const LONGEST_PAUSE = 5.0;

    /** The largest result that the broker takes, in bytes. */
    private const RESULT_MAX = 1 << 20;

    private readonly Lease $lease;

    /** The delivery of a finished job whose ACKJOB no node took. It is repeated before the next job is fetched. */
    private ?string $unacknowledged = null;

    /** @var array<string, float> the last delivery that is no longer renewed, and when its lease ends, by Clock */
    private array $leaseEnd = [];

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
        $words = ['GETJOB', 'WITHTRIES', ...$time, 'WITHCOUNTERS', 'WITHTOKEN', 'WITHKICKS'];
        array_push($words, ...($this->held ? ['HELD'] : []), ...['FROM'], ...$queues);
        $reply = $this->client->fetch($words, $wait + Client::ANSWER_TIME, $this->held);
        if (!$reply) {
            return null;
        }
        [$queue, $id, $body] = $reply[0];
        $counters = Client::fields(array_slice($reply[0], 3));
        $tries = $counters['tries'] ?? $counters['nacks']; // a node of version 0.2 does not count tries
        $kicks = $counters['kicks'] ?? 0;
        $job = new Job($id, $queue, $body, $tries, $counters['token'], $this->lease, $this->client, $kicks);
        $this->lease->hold($job->delivery(), $tries);
        return $job;
    }

    /** Acknowledges a job with its result, if it has one that the broker can take. */
    public function complete(Job $job): void
    {
        try {
            $option = $job->result() === null ? [] : ['RESULT', self::encode($job->result())];
        } catch (Throwable $e) { // the user's jsonSerialize() can throw anything
            $this->dropResult($job, $e);
            $option = [];
        }
        $this->finish($job, 'ACKJOB', ...$option);
    }

    /** Ends a job as failed. If no node takes that, it is acknowledged all the same, so that it does not run again. */
    public function fail(Job $job, string $reason): void
    {
        if (!$this->offer($job, 'ACKJOB', 'FAILED', Failure::reason($reason)[1])) {
            $this->finish($job, 'ACKJOB');
        }
    }

    /**
     * Like finish(), for a command that has an alternative. Returns false if the broker does not take it, for example
     * because a node is too old.
     */
    public function offer(Job $job, string $command, string|int ...$options): bool
    {
        try {
            $this->send($job, $command, $options, waitsForMemory: false);
            return true;
        } catch (DisqoException $e) {
            if ($e instanceof Refused && $e->isOldNode()) {
                $this->client->warnOfOldNode();
            } else {
                $context = ['command' => $command, 'error' => $e->getMessage()] + $job->context();
                $this->log->warning('the broker did not take the end of a job; trying a simpler form', $context);
            }
            return false;
        }
    }

    /**
     * Sends the command that ends a job to one node after another until one answers, or the lease is over. A result
     * that no node takes is left out, so that the job does not run again because of it. So is a first option GROUP
     * that the broker refuses.
     *
     * @param string|int ...$options what follows the id
     */
    public function finish(Job $job, string $command, string|int ...$options): void
    {
        $hasResult = $command === 'ACKJOB' && $options !== [];
        try {
            $this->send($job, $command, $options, waitsForMemory: !$hasResult);
        } catch (DisqoException $e) {
            $final = $e instanceof Refused && !$e->isTransient();
            $context = ['error' => $e->getMessage()] + $job->context();
            if ($hasResult) {
                $this->dropResult($job, $e);
                $this->finish($job, $command);
            } elseif ($final && ($options[0] ?? null) === 'GROUP') {
                $this->log->error('a job is postponed without its group', $context);
                $this->finish($job, $command, ...array_slice($options, 1));
            } else {
                $this->unacknowledged = $command === 'ACKJOB' && !$final ? $job->delivery() : null;
                $context = ['command' => $command] + $context;
                $this->log->error('the broker did not hear how a job ended, so it may come again', $context);
            }
        }
    }

    /**
     * Replaces a job by a new one.
     * The new job is added first, so a crash in between causes a duplicate. It throws if the job is not replaced.
     *
     * @param array<string, mixed> $options of Client::add()
     */
    public function replace(Job $job, string $body, array $options): void
    {
        $this->client->add($job->queue, $body, ...['repeat' => true, 'followUp' => true] + $options);
        $this->finish($job, 'ACKJOB');
    }

    /**
     * Repeats a command until a node takes it. It throws if the broker refuses it for good, or the lease is over.
     * A reason that is too long for a node is cut.
     *
     * @param list<string|int> $options
     */
    private function send(Job $job, string $command, array $options, bool $waitsForMemory): void
    {
        $left = $this->lease->release($job->delivery());
        $end = $this->leaseEnd[$job->delivery()] ?? Clock::now() + $left;
        $this->leaseEnd = [$job->delivery() => $end];
        for ($pause = self::FIRST_PAUSE;; $pause = self::longer($pause)) {
            try {
                $this->client->tell($command, $job->delivery(), $options);
                return;
            } catch (DisqoException $e) {
                $shortened = Reason::shortened($options, $e);
                if ($shortened !== null) {
                    $options = $shortened;
                    continue;
                }
                $mayPass = !$e instanceof Refused || ($e->class() === 'OOM' ? $waitsForMemory : $e->isTransient());
                if (!$mayPass || Clock::now() + $pause > $end) {
                    throw $e;
                }
            }
            Clock::sleep($pause);
        }
    }

    private static function encode(mixed $result): string
    {
        $flags = JSON_THROW_ON_ERROR | JSON_UNESCAPED_SLASHES | JSON_UNESCAPED_UNICODE | JSON_PRESERVE_ZERO_FRACTION;
        $text = is_string($result) ? $result : json_encode($result, $flags);
        if (strlen($text) > self::RESULT_MAX) {
            throw new LengthException('it has ' . strlen($text) . ' bytes, and the limit is ' . self::RESULT_MAX);
        }
        return $text;
    }

    private function dropResult(Job $job, Throwable $error): void
    {
        $old = $error instanceof Refused && $error->class() === 'BADID'; // it takes the word RESULT for an id
        $why = $old ? 'a node of version 0.2 takes no results' : $error->getMessage();
        $this->log->error('a job is acknowledged without its result', ['error' => $why] + $job->context());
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
