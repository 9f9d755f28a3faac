<?php

declare(strict_types=1);

namespace Disqo\Laravel;

use Closure;
use DateInterval;
use DateTimeInterface;
use Disqo\Client;
use Disqo\Consumer;
use Disqo\Failure;
use Disqo\Fork;
use Disqo\Job as Delivery;
use Disqo\Reason;
use Illuminate\Bus\BatchRepository;
use Illuminate\Bus\Dispatcher;
use Illuminate\Container\Container;
use Illuminate\Contracts\Bus\Dispatcher as DispatcherContract;
use Illuminate\Contracts\Queue\Job as JobContract;
use Illuminate\Queue\CallQueuedHandler;
use Illuminate\Queue\Jobs\Job;
use Throwable;
use WeakReference;

/** A job that a worker of Laravel has got. */
final class DisqoJob extends Job implements JobContract
{
    /** From this attempt on, a released job waits at least a second. Without a back-off it would spin. */
    private const SLOW_ATTEMPT = 10;

    /** The id that push() returned, and the attempts that the broker has not counted: see Payload. */
    private readonly string $id;
    private readonly int $uncountedAttempts;

    /** The decoded body. Laravel asks for it many times. */
    private readonly mixed $payload;

    /** Whether Laravel can find a handler in the payload. */
    private readonly bool $readable;

    /** What the handler has thrown, or fail() has got. */
    private Throwable|string|null $error = null;

    /** The MAXTRIES that ends the job, although Laravel would try it again. */
    private ?Limit $limit = null;
    private bool $limitIsKnown = false;

    /** @var array<string, int> how often this delivery has dispatched each follow-up, by its hash */
    private array $steps = [];

    /** @var list<Step> the follow-ups that their queues have refused while this job ran */
    private array $carried = [];

    /** Whether the job went back to run again, and so to dispatch its follow-ups again. */
    private bool $wentBack = false;

    /** The batch of the job, from the moment at which its handler has returned. */
    private ?string $batchId = null;

    /**
     * @internal
     * @param string $queue the name that the worker asked for
     */
    public function __construct(
        Container $container,
        private readonly Consumer $consumer,
        private readonly Delivery $delivery,
        string $connectionName,
        string $queue,
        private readonly Releaser $releaser,
        private readonly Carrier $carrier,
    ) {
        $this->container = $container;
        $this->connectionName = $connectionName;
        $this->queue = $queue;
        $this->payload = $payload = parent::payload();
        $this->id = is_string($payload[Releaser::FIRST_ID] ?? null) ? $payload[Releaser::FIRST_ID] : $delivery->id;
        $this->uncountedAttempts = Payload::uncountedAttempts($delivery->body, $delivery->id, $delivery->kicks);
        $this->readable = isset($payload['job']);
    }

    public function getJobId(): string
    {
        return $this->id;
    }

    public function getRawBody(): string
    {
        return $this->delivery->body;
    }

    public function payload(): mixed
    {
        return $this->payload;
    }

    public function attempts(): int
    {
        return $this->uncountedAttempts + $this->delivery->tries + 1;
    }

    /** If MAXTRIES ends the job, the worker learns here that this attempt was the last one, and fails the job. */
    public function maxTries(): mixed
    {
        $own = parent::maxTries();
        $ofWorker = Caller::triesAfterFailure();
        if ($ofWorker === null) {
            return $own;
        }
        $tries = $own ?? $ofWorker;
        $hasAttempts = $tries <= 0 || $this->attempts() < $tries;
        return $hasAttempts && $this->reachesLimit() ? $this->attempts() : $own;
    }

    /** Whether the job was cancelled, or another worker may have it by now. A long handler can ask. */
    public function isLost(): bool
    {
        return $this->delivery->isLost();
    }

    /** Says how far the handler is: see Disqo\Job::progress(). */
    public function progress(string $text): void
    {
        $this->delivery->progress($text);
    }

    /**
     * Returns the job to its queue without using up an attempt. Laravel then neither fails nor continues it.
     *
     * @internal
     */
    public function giveBack(): void
    {
        if (!$this->isDeletedOrReleased()) {
            $this->goBack(isCounted: Caller::isBatchCallback());
            $this->consumer->finish($this->delivery, 'NACK', 'DELAY', 0, 'FREE');
        }
    }

    /**
     * Like giveBack(), for a running job whose next step a full broker has refused.
     *
     * @internal
     */
    public function waitForRoom(): void
    {
        $this->goBack(isCounted: Caller::isBatchCallback());
        $this->consumer->waitForRoom($this->delivery);
    }

    /** @internal */
    public function wentBack(): bool
    {
        return $this->wentBack;
    }

    /**
     * Takes a follow-up that cannot be added now.
     *
     * @internal
     */
    public function carry(Step $step): void
    {
        $this->carried[] = $step;
        if ($this->isDeletedOrReleased()) {
            $this->passOnCarried();
        }
    }

    /**
     * Returns the UNIQUE key of a follow-up. Another delivery of this job gets the same keys for the same steps.
     *
     * @internal
     */
    public function keyOfStep(string $step): string
    {
        $hash = substr(hash('sha256', $this->delivery->body . $step), 0, 32); // release() changes the body
        $this->steps[$hash] = ($this->steps[$hash] ?? 0) + 1;
        return "{$this->delivery->id}:{$this->delivery->kicks}:$hash:{$this->steps[$hash]}";
    }

    public function fire(): void
    {
        Fork::confine(parent::fire(...));
    }

    /** @param Throwable|string|null $e */
    public function fail($e = null): void
    {
        if ($e instanceof Throwable || is_string($e)) {
            $this->error = $e;
        }
        try {
            parent::fail($e);
        } finally {
            $this->freeError();
        }
    }

    /** As with Redis, a job that was released stays in its queue. */
    public function delete(): void
    {
        $ended = $this->isDeletedOrReleased();
        parent::delete();
        if ($ended) {
            return;
        }
        if ($this->hasFailed() && !$this->readable) { // Laravel cannot store it as a failed job
            $this->consumer->finish($this->delivery, 'BURY', 'REASON', 'the payload is no job of Laravel');
        } elseif ($this->hasFailed() && $this->limit !== null) {
            $this->releaser->giveUp($this->delivery, $this->limit, (string) $this->reason());
        } elseif ($this->hasFailed()) {
            $this->consumer->fail($this->delivery, $this->reason() ?? 'the job has called fail()');
        } elseif ($this->delivery->sawLoss()) {
            $this->consumer->finish($this->delivery, 'NACK', 'FREE');
        } else {
            Timeout::pausedDuring($this->complete(...));
        }
        $this->freeError();
        $this->passOnCarried();
    }

    /**
     * Returns the key of the job's group, or null.
     *
     * @internal
     */
    public function messageGroup(): ?string
    {
        return Groups::ofPayload($this->delivery->body);
    }

    /**
     * Releases the job, and lets its whole group wait with it, as after HTTP 429. That uses up no attempt. The queue
     * must have FAIR, ORDERED or a limit for groups; otherwise only the job waits, and an error is logged.
     *
     * @param DateTimeInterface|DateInterval|int $delay
     */
    public function releaseGroup($delay): void
    {
        if ($this->isDeletedOrReleased()) {
            $this->release($delay);
            return;
        }
        parent::release($delay);
        $seconds = max(1, min((int) $this->secondsUntil($delay), Client::LONGEST_TTL));
        $this->consumer->finish($this->delivery, 'NACK', 'GROUP', 'DELAY', $seconds, 'FREE');
        $this->freeError();
        $this->passOnCarried();
    }

    /** @param DateTimeInterface|DateInterval|int $delay */
    public function release($delay = 0): void
    {
        if ($this->isReleased()) {
            return;
        }
        $error = Caller::exception() ?? $this->error;
        if ($error !== null && $this->reachesLimit()) { // a middleware has caught the exception
            $this->fail($error);
            return;
        }
        parent::release($delay);
        $seconds = max((int) $this->secondsUntil($delay), $this->attempts() < self::SLOW_ATTEMPT ? 0 : 1);
        $bounded = $this->retryUntil() || ($this->maxTries() ?? Caller::tries() ?? 1) > 0;
        $terms = [$this->attempts(), $seconds, $this->isDeleted(), $this->reason(), $bounded];
        Timeout::pausedDuring(fn () => $this->releaser->release($this->delivery, ...$terms));
        $this->freeError();
        $this->passOnCarried();
    }

    /**
     * A middleware such as ThrottlesExceptions catches the handler's exception, and then releases the job. To tell that
     * from a wait, the handler runs on a copy of the bus with one more pipe, which is inside all middlewares.
     */
    protected function resolve($class): mixed
    {
        $usual = $class === CallQueuedHandler::class && !$this->container->bound($class);
        $bus = $usual ? $this->container->make(DispatcherContract::class) : null;
        if (!$bus instanceof Dispatcher) {
            return parent::resolve($class);
        }
        $job = WeakReference::create($this); // a cycle would keep the payload in memory
        $watch = static fn (mixed $command, Closure $next): mixed => $job->get()->watch($command, $next);
        $pipes = (fn (): array => $this->pipes)->call($bus); // the bus has no getter
        return $this->container->make($class, ['dispatcher' => (clone $bus)->pipeThrough([$watch, ...$pipes])]);
    }

    /**
     * Runs the handler. If it ends because its lease is lost, its chain or batch must not go on. If a cancelled job
     * throws, it must not be stored as failed, or queue:retry would revive it.
     */
    private function watch(mixed $command, Closure $next): mixed
    {
        try {
            $result = Failure::unlessFinished(Fork::confine(fn (): mixed => $next($command)));
            $this->batchId = is_string($command->batchId ?? null) ? $command->batchId : null;
            return $result;
        } catch (Throwable $e) {
            throw $this->error = $e;
        } finally {
            $failsAfterItsEnd = $this->error !== null && $this->consumer->isGone($this->delivery);
            if ($failsAfterItsEnd || $this->delivery->sawLoss()) {
                $this->giveBack();
            }
            $this->freeError();
        }
    }

    /** Keeps only the message once the job has ended. The trace refers to the job, and PHP frees such a cycle late. */
    private function freeError(): void
    {
        if ($this->error instanceof Throwable && $this->isDeletedOrReleased()) {
            $this->error = $this->error->getMessage();
        }
    }

    /** Acknowledges the job, unless it has to carry follow-ups. */
    private function complete(): void
    {
        if ($this->carried === []) {
            $this->consumer->finish($this->delivery, 'ACKJOB');
        } elseif (!$this->carrier->load($this->delivery, $this->carried)) {
            $this->goBack(isCounted: true);
            $this->consumer->waitForRoom($this->delivery);
        }
        $this->carried = [];
    }

    /** Leaves the follow-ups of a job that has ended to the Carrier. */
    private function passOnCarried(): void
    {
        while (($step = array_shift($this->carried)) !== null) {
            $this->carrier->adopt($this->delivery, $step);
        }
    }

    /** @param bool $isCounted whether Laravel has told the job's batch that the job is done */
    private function goBack(bool $isCounted): void
    {
        if ($isCounted && $this->batchId !== null && $this->container->bound(BatchRepository::class)) {
            BatchCount::undo($this->container->make(BatchRepository::class), $this->batchId);
        }
        $this->deleted = $this->released = $this->wentBack = true;
        $this->carried = [];
    }

    /** Whether MAXTRIES ends the job after this failed attempt. */
    private function reachesLimit(): bool
    {
        if (!$this->limitIsKnown && !$this->isDeletedOrReleased()) {
            $this->limit = $this->releaser->limitReachedBy($this->delivery);
            $this->limitIsKnown = true;
        }
        return $this->limit !== null;
    }

    /** Returns why this attempt has failed, or null. */
    private function reason(): ?string
    {
        $error = Caller::exception() ?? $this->error;
        return $error instanceof Throwable ? Reason::of($error::class . ": {$error->getMessage()}", $error) : $error;
    }
}
