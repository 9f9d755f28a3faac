<?php

declare(strict_types=1);

namespace Disqo;

use Closure;
use RuntimeException;

/**
 * Paces the attempts to connect to one address, by the rules in "Connecting" of the client contract. After a failure,
 * all processes of the user share one attempt at a time, and the pause between attempts.
 *
 * The note of its Mark has the last pause in seconds, the last error, and whether an attempt is running.
 *
 * @internal
 */
final class Attempts
{
    /** In seconds. */
    private const FIRST_PAUSE = 0.05;
    private const LONGEST_PAUSE = 1.0;

    /** Seconds for which a call without another address waits for the next attempt. */
    private const SHORT_PAUSE = 0.1;

    /** Seconds between two looks at the attempt of another process. */
    private const POLL = 0.01;

    /** Seconds after an attempt in which it still fails if the node sends the client away. */
    private const TRIAL_TIME = 1.0;

    /** ECONNREFUSED on Linux, BSD and Windows, and ENOENT of a Unix socket. */
    private const NOTHING_LISTENS = [111, 61, 10061, 2];

    /** The pause before the last attempt of this process, in seconds. */
    private float $pause = 0.0;

    /** The end of TRIAL_TIME, in seconds of Clock. */
    private float $trialUntil = -INF;

    public function __construct(private readonly Mark $mark)
    {
    }

    /**
     * Returns null when an attempt may begin, or else the error of the last one.
     *
     * @param float $patience seconds for which the call may wait; 0 if it has another address
     */
    public function awaitTurn(float $patience): ?DisqoException
    {
        $end = Clock::now() + $patience;
        $first = $this->mark->read();
        for ($mark = $first; $mark !== null && $mark['left'] > 0; $mark = $this->mark->read()) {
            ['error' => $error, 'refused' => $isRefused, 'runs' => $runs] = $mark['note'];
            $endsSoon = $mark['at'] === $first['at'] && $mark['left'] <= self::SHORT_PAUSE;
            if (Clock::now() >= $end || !($runs || $endsSoon)) {
                return $isRefused
                    ? new Refused($error)
                    : new Unreachable('no connection', 0, new RuntimeException($error));
            }
            Clock::sleep(min($mark['left'], self::POLL));
        }
        return null;
    }

    /**
     * Runs an attempt.
     *
     * @param Closure(): void $connect
     * @param float $seconds how long it may take. If this process is killed, the others wait no longer
     */
    public function make(Closure $connect, float $seconds): void
    {
        $note = $this->mark->read()['note'] ?? null;
        $this->pause = $note['pause'] ?? (Clock::now() < $this->trialUntil ? $this->pause : 0.0);
        if ($note !== null) {
            $this->mark->set($seconds, ['runs' => true] + $note);
        }
        try {
            $connect();
        } catch (Unreachable | Refused $e) {
            $note = null;
            $this->fail($e);
            throw $e;
        } finally {
            if ($note !== null) {
                $this->mark->clear();
            }
        }
        $this->trialUntil = Clock::now() + self::TRIAL_TIME;
    }

    /**
     * Notes that the node has sent a command away, and no other has taken it. On a new connection, that fails its
     * attempt: a web request cannot keep its connection, so each further request would cost every node a handshake.
     */
    public function sentAway(DisqoException $error): void
    {
        if (Clock::now() < $this->trialUntil) {
            $this->fail($error);
        }
    }

    private function fail(DisqoException $error): void
    {
        $this->trialUntil = -INF;
        $cause = $error->getPrevious() ?? $error;
        $last = max($this->pause, $this->mark->read()['note']['pause'] ?? 0.0);
        $pause = in_array($cause->getCode(), self::NOTHING_LISTENS, true)
            ? self::FIRST_PAUSE
            : min(max(2 * $last, self::FIRST_PAUSE), self::LONGEST_PAUSE);
        $note = ['pause' => $pause, 'error' => $cause->getMessage(), 'refused' => $error instanceof Refused];
        $this->mark->set($pause * random_int(50, 100) / 100, $note + ['runs' => false]);
    }
}
