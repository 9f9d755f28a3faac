<?php

declare(strict_types=1);

namespace Disqo;

/**
 * The deadlines of a worker's stop, in seconds of Clock. The worker and its Watch each have one, because either process
 * may be the only one that learns of a signal.
 *
 * @internal
 */
final class Stop
{
    /** Seconds after its time limit at which a handler is stuck. */
    public const STUCK_AFTER = 5.0;

    /** Seconds for a handler to end after Stopped: usually, and after a second Ctrl-C. */
    private const LAST_WAIT = 5.0;
    private const HURRIED_WAIT = 1.0;

    /** Seconds in which a SIGINT is a copy of the first signal, which a launcher has forwarded. */
    private const SAME_PRESS = 0.05;

    public float $begunAt = INF;

    /** When the stop time is over. */
    public float $cancelAt = INF;

    private float $endAt = INF;

    public function __construct(private readonly int $seconds)
    {
    }

    public function hasBegun(): bool
    {
        return $this->begunAt < INF;
    }

    public function begin(): void
    {
        if (!$this->hasBegun()) {
            $this->begunAt = Clock::now();
            $this->cancelAt = $this->begunAt + max(1, $this->seconds); // the shortest alarm
            $this->endAt = $this->cancelAt + self::LAST_WAIT;
        }
    }

    /** Whether a signal ends the wait. Only SIGINT does, because supervisors send SIGTERM more than once. */
    public function isHurriedBy(int $signal): bool
    {
        return $signal === SIGINT && Clock::now() > $this->begunAt + self::SAME_PRESS;
    }

    public function hurry(): void
    {
        $this->cancelAt = min($this->cancelAt, Clock::now());
        $this->endAt = min($this->endAt, Clock::now() + self::HURRIED_WAIT);
    }

    /**
     * Returns when the stop gives up on a handler or hook. It does not wait for a stuck handler. One that starts after
     * the stop time, as that of a job with RETRY 0 may, still gets a few seconds.
     *
     * @param float $limitAt when the handler reaches its time limit
     */
    public function endOf(float $startedAt, float $limitAt): float
    {
        $endAt = $startedAt > $this->cancelAt ? $startedAt + self::LAST_WAIT : $this->endAt;
        return max($this->begunAt, min($endAt, $limitAt + self::STUCK_AFTER));
    }

    /** Returns the line that says what the worker waits for. */
    public function notice(): string
    {
        return "the worker stops, and waits up to $this->seconds s for 1 running job; press Ctrl-C again to stop now";
    }
}
