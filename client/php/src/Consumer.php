<?php

declare(strict_types=1);

namespace Disqo;

use Closure;
use LengthException;
use Throwable;

/**
 * Gets one job at a time, keeps its lease, and tells the broker how the job ended.
 *
 * @internal
 */
final class Consumer
{
    /** Seconds for which a key stays reserved: if the deliveries of a job share it, and if only one call repeats it. */
    public const FOLLOW_UP_KEY_TIME = 3600;
    public const CALL_KEY_TIME = 30;

    /** Seconds after which a job comes again if the broker had no room for its retry or its next step. */
    private const NO_ROOM_DELAY = 5;

    /** The longest pause before a command is sent again, in seconds. */
    private const LONGEST_PAUSE = 5.0;

    /** Seconds for which a report is repeated before the worker goes on: see Reports. */
    private const REPORT_TIME = 2.0;

    /** The largest result that the broker takes, in bytes. */
    private const RESULT_MAX = 1 << 20;

    private readonly Lease $lease;
    private readonly Reports $reports;

    /**
     * @param bool $held whether jobs return to their queue as soon as this process is gone
     * @param ?Closure(): bool $waits whether replace() should still wait for the end of an outage; null: it does not
     * @param ?int $stopTime with it, the process that renews leases also reports a stuck handler, and ends a stop
     */
    public function __construct(
        private readonly Client $client,
        private readonly Log $log,
        private readonly bool $held = false,
        private readonly ?Closure $waits = null,
        ?int $stopTime = null,
    ) {
        $this->lease = new Lease($client, $held, $stopTime);
        $this->reports = new Reports($log);
    }

    /**
     * Waits up to $wait seconds for a job of one of the queues. The first queue that has one is used. With 0, it takes
     * only a job that is at this node already.
     *
     * @param list<string> $queues
     */
    public function next(array $queues, float $wait): ?Job
    {
        return $this->unlessSucceeded($this->fetch($queues, $wait));
    }

    /**
     * Like complete(), but the same write takes a job that is at this node already. It never waits for a job, so an
     * acknowledgement that does not get through is sent again at once, alone. Call next() if it returns null.
     *
     * @param list<string> $queues
     */
    public function completeAndTake(Job $job, array $queues): ?Job
    {
        if (!$this->reports->isEmpty()) { // it may have to wait as the others do
            $this->complete($job);
            return null;
        }
        $result = $this->resultOf($job);
        $done = $job->id;
        $next = null;
        try {
            $next = $this->fetch($queues, 0.0, $done, $result);
        } catch (DisqoException) {
            return null; // next() meets the error again if it lasts
        } finally {
            if ($done !== null) {
                $seconds = $next === null ? self::REPORT_TIME : 0.0; // a fetched job waits for only one attempt
                $this->report($job, 'ACKJOB', $job->id, self::resultOption($result), $seconds);
            }
        }
        return $this->unlessSucceeded($next, $done);
    }

    /** Calls a function before the fetched job starts. If it ends the process, the job goes back and uses no try. */
    public function beforeStart(Closure $action): void
    {
        $this->lease->setWaiting(true);
        try {
            $action();
        } finally {
            $this->lease->setWaiting(false);
        }
    }

    /**
     * Drops a fetched job if it has succeeded here, and the broker did not know that when it delivered the job.
     *
     * @param ?string $late the id of a job that was acknowledged only after the fetch
     */
    private function unlessSucceeded(?Job $job, ?string $late = null): ?Job
    {
        if ($job !== null && ($job->id === $late || $this->reports->hasSuccess($job->id))) {
            $this->lease->release();
            return null;
        }
        return $job;
    }

    /**
     * @param list<string> $queues
     * @param ?string $done see Client::fetch(), also for $result
     */
    private function fetch(array $queues, float $wait, ?string &$done = null, ?string $result = null): ?Job
    {
        $this->lease->prepare();
        $this->lease->release();
        $this->reports->repeat();
        $time = $wait > 0 ? ['TIMEOUT', max(1, (int) ($wait * 1000))] : ['NOHANG', 'LOCAL'];
        $words = ['GETJOB', 'WITHTRIES', ...$time, 'WITHCOUNTERS', 'WITHTOKEN', 'WITHKICKS'];
        $limit = $wait + Client::ANSWER_TIME;
        $reply = $this->held
            ? $this->fetchHeld([...$words, 'HELD', 'FROM', ...$queues], $limit, $done, $result)
            : $this->client->fetch([...$words, 'FROM', ...$queues], $limit, done: $done, result: $result);
        if (!$reply) {
            return null;
        }
        [$queue, $id, $body] = $reply[0];
        ['tries' => $tries, 'token' => $token, 'kicks' => $kicks] = Client::fields(array_slice($reply[0], 3));
        $job = new Job($id, $queue, $body, $tries, $token, $this->lease, $this->client, $kicks);
        $this->lease->hold($job->delivery(), $tries, $queue);
        return $job;
    }

    /** @param list<string|int> $words */
    private function fetchHeld(array $words, float $limit, ?string &$done, ?string $result): mixed
    {
        try {
            return $this->lease->fetchHeld($words, $limit, $done, $result);
        } catch (Unanswered | Unreachable $e) { // the keeper does not have the application's logger
            $this->log->warning('no job can be fetched', ['error' => $e->getMessage()]);
            throw $e;
        }
    }

    /** Whether a running job was cancelled, has ended otherwise, or is with another worker. */
    public function isGone(Job $job): bool
    {
        return $this->lease->isGone($job->delivery());
    }

    /** Fails the running job after so many seconds, even if this process hangs. 0 takes that back. */
    public function limit(int $seconds): void
    {
        $this->lease->limit($seconds);
    }

    /** Says that the worker stops, or has got a second Ctrl-C. */
    public function tellStop(bool $hurried): void
    {
        $this->lease->tellStop($hurried);
    }

    /** Gives the job back and tries the pending reports once, because the process exits without waiting for a handler. */
    public function abandon(): void
    {
        $this->lease->abandon();
        $this->reports->flush(Clock::now());
    }

    /** Acknowledges a job with its result, if it has one that the broker can take. */
    public function complete(Job $job): void
    {
        $this->finish($job, 'ACKJOB', ...self::resultOption($this->resultOf($job)));
    }

    /** @return list<string> */
    private static function resultOption(?string $result): array
    {
        return $result === null ? [] : ['RESULT', $result];
    }

    /** Returns null if the job has no result that the broker can take. */
    private function resultOf(Job $job): ?string
    {
        try {
            return $job->result() === null ? null : self::encode($job->result());
        } catch (Throwable $e) { // the user's jsonSerialize() can throw anything
            $this->dropResult($job, $e);
            return null;
        }
    }

    /** Ends a job as failed. */
    public function fail(Job $job, string $reason): void
    {
        $this->finish($job, 'ACKJOB', 'FAILED', Reason::cut($reason));
    }

    /** Like finish(), for a command that has an alternative. Returns false if the broker refuses it. */
    public function offer(Job $job, string $command, string|int ...$options): bool
    {
        return $this->refusalOf($job, $command, $options) === null;
    }

    /**
     * Offers the NACK of a retry. If a full broker refuses a retry that is no failure, the job comes again later as it
     * was, and still uses up no try.
     *
     * @param list<string|int> $options those of the retry
     */
    public function offerRetry(Job $job, Retry $retry, array $options): bool
    {
        $refusal = $this->refusalOf($job, 'NACK', $options);
        if ($refusal === null || !$retry->free || !Remedy::needsMemory($refusal)) {
            return $refusal === null;
        }
        $this->waitForRoom($job, $retry);
        return true;
    }

    /**
     * Gives a job back unchanged, because the broker is full. Unless its queue is ORDERED, it goes behind the other
     * jobs, which may free the room.
     */
    public function waitForRoom(Job $job, ?Retry $refused = null): void
    {
        $seconds = max($refused?->seconds ?? 0, self::NO_ROOM_DELAY);
        $yields = $refused?->yieldPlace || !isset($this->client->queueSettings($job->queue)['ordered']);
        $later = new Retry($seconds, free: true, yieldPlace: $yields, ttl: $refused?->ttl);
        if (!$this->offer($job, 'NACK', ...$later->options())) {
            $this->finish($job, 'NACK', 'DELAY', self::NO_ROOM_DELAY, 'FREE');
        }
    }

    /** @param list<string|int> $options */
    private function refusalOf(Job $job, string $command, array $options): ?DisqoException
    {
        try {
            $this->send($job, $job->delivery(), fn () => $this->client->tell($command, $job->delivery(), $options));
            return null;
        } catch (DisqoException $e) {
            $context = ['command' => $command, 'error' => $e->getMessage()] + $job->context();
            $this->log->warning('the broker did not take the end of a job; trying a simpler form', $context);
            return $e;
        }
    }

    /**
     * Sends the command that ends a job. A success goes without the token, so that it also counts if it is late.
     *
     * @param string|int ...$options what follows the id
     */
    public function finish(Job $job, string $command, string|int ...$options): void
    {
        $succeeded = $command === 'ACKJOB' && ($options[0] ?? null) !== 'FAILED';
        $this->report($job, $command, $succeeded ? $job->id : $job->delivery(), $options);
    }

    /**
     * Replaces a job by a new one. The new job is added first, with a key that all deliveries of the old one share.
     * It throws if the job is not replaced.
     *
     * @param array<string, mixed> $options of Client::add()
     */
    public function replace(Job $job, string $body, array $options): void
    {
        $options += ['unique' => self::keyOfSuccessor($job), 'uniqueFor' => self::FOLLOW_UP_KEY_TIME];
        Backoff::repeat(
            fn (): string => $this->client->add($job->queue, $body, ...['followUp' => true] + $options),
            fn (DisqoException $e): bool =>
                Remedy::for($e)->isOutage() && !Remedy::needsMemory($e) && $this->waits?->__invoke(),
        );
        $this->report($job, 'ACKJOB', $job->delivery(), []);
    }

    /** Returns the UNIQUE key of the job that replaces this one. */
    public static function keyOfSuccessor(Job $job): string
    {
        return "$job->id:$job->kicks:successor";
    }

    /**
     * Repeats the reports that an outage has held up, at most until a time of Clock. Call it before stopping.
     *
     * @param ?Closure(): bool $waits can end the wait earlier
     */
    public function flush(float $until, ?Closure $waits = null): void
    {
        $this->reports->flush($until, $waits);
    }

    /** Ends the process that renews leases, until next() needs it again. */
    public function close(): void
    {
        $this->lease->close();
    }

    /**
     * @param list<string|int> $options
     * @param ?float $seconds see send()
     */
    private function report(Job $job, string $command, string $target, array $options, ?float $seconds = null): void
    {
        try {
            $this->send($job, $target, fn () => $this->tellOrSimplify($job, $command, $target, $options), $seconds);
        } catch (DisqoException $e) {
            $context = ['command' => $command, 'error' => $e->getMessage()] + $job->context();
            $this->log->error('the broker did not hear how a job ended, so it may come again', $context);
        }
    }

    /** @param ?float $seconds for which the report is repeated before the worker goes on; null: as the lease allows */
    private function send(Job $job, string $target, Closure $report, ?float $seconds = null): void
    {
        $left = $this->lease->release($job->delivery());
        $this->reports->send($target, $report, $seconds ?? min($left, self::REPORT_TIME), $job->context());
    }

    /**
     * Leaves out a result or a first option GROUP that the broker refuses, so that the job does not run again because
     * of it. Any other report waits for memory as it does for a node.
     *
     * @param list<string|int> $options
     */
    private function tellOrSimplify(Job $job, string $command, string $target, array $options): void
    {
        try {
            $this->client->tell($command, $target, $options);
        } catch (Refused $e) {
            if (Remedy::for($e)->isOutage()) {
                throw $e;
            } elseif (($options[0] ?? null) === 'RESULT') {
                $this->dropResult($job, $e);
                $this->tellOrSimplify($job, $command, $target, []);
            } elseif ($e->isTransient()) {
                throw new Refused("TRYAGAIN after {$e->getMessage()}", 0, $e);
            } elseif (($options[0] ?? null) === 'GROUP') {
                $context = ['error' => $e->getMessage()] + $job->context();
                $this->log->error('a job is postponed without its group', $context);
                $this->tellOrSimplify($job, $command, $target, array_slice($options, 1));
            } else {
                throw $e;
            }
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
        $context = ['error' => $error->getMessage()] + $job->context();
        $this->log->error('a job is acknowledged without its result', $context);
    }

    /** Returns the pause after this one, in seconds. */
    public static function longer(float $pause): float
    {
        return min($pause * random_int(150, 250) / 100, self::LONGEST_PAUSE);
    }
}
