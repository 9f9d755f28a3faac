<?php

declare(strict_types=1);

namespace Disqo;

/**
 * Renews the lease of the job that a worker has. It runs in a process of its own: see Lease.
 *
 * WORKING answers how long the lease is. So the first one is sent soon, and the next ones after a third of the time.
 */
final class Keeper
{
    private const FIRST_BEAT = 0.3; // seconds; the shortest RETRY is one
    private const SHORTEST = 1.0;
    private const AGAIN = 0.2; // after an error
    private const PARTS = 3;
    private const CHECK_WORKER = 1.0; // seconds between checks that the worker exists

    private Client $client; // its settings come before the first job
    private ?string $id = null;
    private ?float $next = null; // when to send WORKING; null: never
    private ?float $until = null; // when the lease ends; null: not known yet
    private float $got = 0.0;
    private int $tries = 0;
    private bool $saidLost = false;

    /**
     * @param resource $input
     * @param resource $output
     * @param bool $held whether it is no failure if the worker is killed
     * @param ?int $worker its process ID. A child of the worker can keep the input open after the worker's end
     */
    public function __construct(
        private $input,
        private $output,
        private readonly bool $held,
        private readonly ?int $worker = null,
    ) {
    }

    /** Works until the input or the worker ends. */
    public function run(): void
    {
        while (true) {
            if (!$this->hasInput()) {
                if ($this->workerIsGone()) {
                    break;
                }
                if (Clock::now() >= ($this->next ?? INF)) {
                    $this->beat();
                }
                continue;
            }
            $line = fgets($this->input);
            if ($line === false) {
                break;
            }
            if ($line[0] === '{') {
                $this->client = new Client(...json_decode($line, true));
                continue;
            }
            $id = trim($line);
            if ($id === 'failed') {
                $this->workerDied(true);
            }
            if ($id === '' || $id === 'failed') {
                $this->say((string) max(0, ($this->until ?? $this->got + Lease::USUAL) - Clock::now()));
                [$this->id, $this->next] = [null, null];
            } else {
                $this->hold(...explode(' ', $id));
            }
        }
        $this->workerDied(!$this->held);
    }

    private function hold(string $id, string $tries = '0'): void
    {
        [$this->id, $this->tries, $this->saidLost] = [$id, (int) $tries, false];
        $this->got = Clock::now();
        [$this->next, $this->until] = [$this->got + self::FIRST_BEAT, null];
    }

    /** Waits for input, at most until it is time for WORKING. */
    private function hasInput(): bool
    {
        $ready = [$this->input];
        $none = null;
        $wait = max(0, min(($this->next ?? INF) - Clock::now(), self::CHECK_WORKER));
        return (bool) stream_select($ready, $none, $none, (int) $wait, (int) (fmod($wait, 1) * 1e6));
    }

    private function workerIsGone(): bool
    {
        if ($this->worker === null || !function_exists('posix_kill')) {
            return false;
        }
        $isZombie = str_contains((string) @file_get_contents("/proc/$this->worker/status"), "State:\tZ");
        return $isZombie || !posix_kill($this->worker, 0);
    }

    private function beat(): void
    {
        $asked = Clock::now();
        $left = ($this->until ?? $this->got + self::SHORTEST) - $asked;
        $limit = min(max(self::AGAIN, $left / 2), Client::ANSWER_TIME);
        try {
            $seconds = $this->client->tell('WORKING', $this->id, [], $limit);
        } catch (Refused $e) {
            $this->refused($e->class());
            return;
        } catch (DisqoException) {
            $this->again();
            return;
        }
        if ($seconds > 0) {
            $this->until = $asked + $seconds;
            $this->next = $asked + $seconds / self::PARTS;
        } elseif ($this->until === null && !$this->comesAgain()) {
            $this->next = null; // the job is delivered at most once, so nobody else gets it
        } else {
            $this->lost();
        }
    }

    private function refused(string $class): void
    {
        if ($class !== 'TOOLATE') {
            $this->again();
        } elseif ($this->until !== null && $this->until > Clock::now()) {
            $this->next = $this->until; // a node of version 0.2 renews no lease after half of the TTL
        } else {
            $this->lost();
        }
    }

    /** Repeats a WORKING that failed, also after the end of the lease: it gets the job back if nobody else has it. */
    private function again(): void
    {
        $this->next = Clock::now() + self::AGAIN;
        if ($this->next > ($this->until ?? $this->got + Lease::USUAL)) {
            $this->sayLost();
        }
    }

    private function lost(): void
    {
        $this->next = null;
        $this->until = Clock::now();
        $this->sayLost();
    }

    private function sayLost(): void
    {
        if (!$this->saidLost) {
            $this->saidLost = true;
            $this->say('lost');
        }
    }

    private function say(string $line): void
    {
        @fwrite($this->output, "$line\n");
    }

    /** Whether the job is delivered again if it is not acknowledged. The last digit of its id says so. */
    private function comesAgain(): bool
    {
        return hexdec(substr(strtok((string) $this->id, ':'), -1)) % 2 === 1;
    }

    /** Lets another worker have the job without waiting for the end of the lease. */
    private function workerDied(bool $failed): void
    {
        if ($this->id === null || !$this->comesAgain()) {
            return;
        }
        $options = $failed
            ? Failure::options($this->client, $this->id, $this->tries, 'the process of the worker ended')
            : ['FREE'];
        try {
            $this->client->tell('NACK', $this->id, $options);
        } catch (DisqoException) {
            return; // it comes again when the lease is over
        }
    }
}
