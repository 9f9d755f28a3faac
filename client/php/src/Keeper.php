<?php

declare(strict_types=1);

namespace Disqo;

/**
 * Renews the lease of the job that a worker has. It runs in a process of its own: see Lease.
 *
 * WORKING answers how long the lease is. So the first one is sent soon, and the next ones after a third of the time, or
 * sooner if a load balancer could take the connection for idle, or the job's Progress has changed. The worker writes
 * these lines:
 *
 *     settings VALUE    the arguments for a client, before the first job and when they change
 *     fetch VALUE       the words, limit, $done and $result of Client::fetch(). The answer has the class of an error
 *                       or null, the error's message or the reply, $done, and the discovered nodes
 *     hold ID TRIES Q   renew this job, whose queue is Q in hex. The keeper says "lost" if the lease may be lost, and
 *                       "gone" if the broker says so
 *     waits 1|0         whether a hook runs, so that the job has yet to start. If the worker ends then, that is no
 *                       failure and no crash
 *     watch SECONDS     start a Watch with this stop time
 *     stop 1|0          the worker stops; with 1, after a second Ctrl-C
 *     limit SECONDS     stop renewing it after this time, and send a NACK. 0: never
 *     release           stop renewing it
 *     end               the same, and answer with the seconds that are left of the lease
 *     failed            like end, but send a NACK first
 *     back              like end, but give the job back first, unless it has failed at its time limit
 *
 * @internal
 */
final class Keeper
{
    public const FIRST_BEAT = 0.3; // seconds; the shortest RETRY is one
    private const LONGEST_BEAT = Connection::SILENCE_MAX - 1;
    private const SHORTEST = 1.0;
    private const AGAIN = 0.2; // after an error
    private const PARTS = 3;
    private const CHECK_WORKER = 1.0; // seconds between checks that the worker exists, and of its progress
    private const NAP = 0.01; // seconds in which lines collect, so that short jobs do not each wake this process

    /** Seconds between changes of the progress. */
    private const PROGRESS_PAUSE = 1.0;

    /** Seconds after a time limit in which the worker may fail the job itself, with a trace of where it hung. */
    private const LIMIT_GRACE = 0.5;

    /**
     * Seconds for the broker to count a crash after a held job's connection has ended. A NACK that overtakes it would
     * hide the crash. The NACK is needed only if the connection's node has stopped or is sick.
     */
    private const CRASH_TIME = 2.0;

    /** Seconds for each node to take back the job of a worker whose stop is over. */
    private const GIVE_BACK_TIME = 1.0;

    /** @var array<string, mixed> */
    private array $settings;
    private Client $client;
    private ?Watch $watch = null;

    /** @var array<string, scalar> the log fields of the job */
    private array $context = [];

    private string $partialLine = '';
    private ?string $id = null;
    private ?float $next = null; // when to send WORKING; null: never
    private ?float $until = null; // when the lease ends; null: not known yet
    private float $got = 0.0;
    private int $tries = 0;
    private bool $saidLost = false;
    private bool $waits = false;

    /** Seconds that a WORKING gets at least. They double after a timeout, so that a slow node is heard in the end. */
    private float $patience = self::AGAIN;

    private ?string $text = null; // the progress that each WORKING carries
    private float $nextText = 0.0; // when the text may change

    private int $limit = 0; // seconds
    private ?float $failAt = null; // when to send the NACK of the time limit; null: never
    private bool $isOverdue = false;

    /**
     * @param resource $input
     * @param resource $output
     * @param bool $held whether it is no failure if the worker is killed
     * @param int $worker its process ID. A child of the worker can keep the input open after the worker's end
     */
    public function __construct(
        private $input,
        private $output,
        private readonly bool $held,
        private readonly int $worker,
        private readonly ?Progress $progress,
    ) {
    }

    /** Works until the input or the worker ends. */
    public function run(): void
    {
        stream_set_blocking($this->input, false);
        while (true) {
            $this->wait();
            $now = Clock::now(); // before the look at the input: see Lease::release()
            if ($this->hasInput()) {
                if (!$this->read()) {
                    break;
                }
            } elseif ($this->workerIsGone()) {
                break;
            } elseif ($now >= ($this->watch?->dueAt() ?? INF)) {
                $this->watch->act();
            } elseif ($now >= ($this->failAt ?? INF)) {
                $this->failOverdue();
            } elseif ($this->next !== null && ($this->takesNewText($now) || $now >= $this->next)) {
                $this->beat();
            }
        }
        if ($this->held && $this->id !== null && !$this->waits) {
            $this->client = new Client(...$this->settings); // closes the job's connection, which counts as a crash
            Clock::sleep(self::CRASH_TIME);
        }
        $this->workerDied(!$this->held);
    }

    /** Turns arrays and scalars into a word of a line. */
    public static function encode(array $value): string
    {
        return base64_encode(serialize($value));
    }

    public static function decode(string $word): array
    {
        return unserialize(base64_decode($word), ['allowed_classes' => false]);
    }

    /** Obeys the lines that have come. Returns false at the end of the input. */
    private function read(): bool
    {
        $text = (string) stream_get_contents($this->input);
        $lines = explode("\n", $this->partialLine . $text);
        $this->partialLine = array_pop($lines);
        foreach ($lines as $line) {
            $this->obey(...explode(' ', $line));
        }
        if (!$this->held) {
            Clock::sleep(self::NAP);
        }
        return $text !== '';
    }

    private function obey(string $verb, string ...$arguments): void
    {
        match ($verb) {
            'settings' => $this->client = new Client(...$this->settings = self::decode(...$arguments)),
            'fetch' => $this->fetch(...self::decode(...$arguments)),
            'hold' => $this->hold(...$arguments),
            'waits' => $this->setWaiting($arguments[0] === '1'),
            'watch' => $this->watch = new Watch($this->worker, (int) $arguments[0], $this->giveBack(...)),
            'stop' => $this->watch?->tell($arguments[0] === '1'),
            'limit' => $this->limit((int) $arguments[0]),
            'release' => $this->release(),
            'end', 'failed', 'back' => $this->end($verb),
        };
    }

    /** @param list<string|int> $words */
    private function fetch(array $words, float $limit, ?string $done, ?string $result): void
    {
        try {
            $reply = $this->client->fetch($words, $limit, true, $done, $result);
            $outcome = [null, $reply];
        } catch (DisqoException $e) {
            $reply = null;
            $outcome = [$e::class, $e->getMessage()];
        }
        $isHeard = $this->say(self::encode([...$outcome, $done, $this->client->settings()['discovered']]));
        if ($reply && !$isHeard) { // the worker has ended, but not because of this job
            $this->id = $reply[0][1];
            $this->workerDied(false);
            $this->id = null;
        }
    }

    private function end(string $verb): void
    {
        if ($verb === 'failed') {
            $this->workerDied(true);
        } elseif ($verb === 'back') {
            $this->giveBack();
        }
        $this->say((string) max(0, ($this->until ?? $this->got + Lease::USUAL) - Clock::now()));
        $this->release();
    }

    private function release(): void
    {
        $this->id = $this->next = $this->failAt = null;
        $this->context = [];
        $this->watch?->end();
    }

    private function setWaiting(bool $waits): void
    {
        $this->waits = $waits;
        $waits || $this->id !== null ? $this->watch?->start($this->context) : $this->watch?->end();
    }

    /** Returns the job of a worker whose stop is over. It is tried once. */
    private function giveBack(): void
    {
        $id = $this->id;
        $this->release();
        if ($id === null || $this->isOverdue || !Job::comesAgain($id)) {
            return;
        }
        $this->sayLost();
        try {
            $this->client->tell('NACK', $id, ['FREE'], self::GIVE_BACK_TIME);
        } catch (DisqoException $e) {
            $context = ['error' => $e->getMessage(), 'id' => explode(':', $id)[0]];
            (new Log(null))->error('no node took a job back, so it comes again when its lease ends', $context);
        }
    }

    private function hold(string $id, string $tries, string $queue): void
    {
        [$this->id, $this->tries, $this->saidLost] = [$id, (int) $tries, false];
        $this->waits = $this->isOverdue = false;
        $this->got = Clock::now();
        [$this->next, $this->until] = [$this->got + self::FIRST_BEAT, null];
        $this->text = null;
        $this->nextText = $this->next;
        $this->context = ['id' => explode(':', $id)[0], 'queue' => hex2bin($queue), 'try' => $this->tries + 1];
        $this->watch?->start($this->context);
    }

    private function limit(int $seconds): void
    {
        $this->limit = $seconds;
        $this->watch?->limit($seconds);
        $this->failAt = $seconds > 0 && $this->id !== null ? Clock::now() + $seconds + self::LIMIT_GRACE : null;
    }

    /** Fails the job of a handler that hangs. In an outage, it is called again until the lease ends. */
    private function failOverdue(): void
    {
        $this->next = $this->failAt = null;
        $this->isOverdue = true;
        $this->sayLost();
        $options = Failure::options($this->client, $this->id, $this->tries, Failure::overdue($this->limit));
        try {
            $this->client->tell('NACK', $this->id, $options);
        } catch (DisqoException) {
            $again = Clock::now() + self::AGAIN;
            $this->failAt = $again < ($this->until ?? $this->got + Lease::USUAL) ? $again : null;
        }
    }

    /** Takes over the handler's progress if it is time for that, and returns whether it has changed. */
    private function takesNewText(float $now): bool
    {
        $text = $now < $this->nextText ? $this->text : $this->progress?->of($this->id);
        if ($text === $this->text) {
            return false;
        }
        $this->text = $text;
        $this->nextText = Clock::now() + self::PROGRESS_PAUSE;
        return true;
    }

    /** Waits for input, at most until it is time for WORKING, NACK or the watch. */
    private function wait(): void
    {
        $due = min($this->next ?? INF, $this->failAt ?? INF, $this->watch?->dueAt() ?? INF);
        $this->hasInput(max(0, min($due - Clock::now(), self::CHECK_WORKER)));
    }

    private function hasInput(float $wait = 0.0): bool
    {
        $ready = [$this->input];
        $none = null;
        return (bool) @stream_select($ready, $none, $none, (int) $wait, (int) (fmod($wait, 1) * 1e6)); // or a signal
    }

    private function workerIsGone(): bool
    {
        if (!function_exists('posix_kill')) {
            return false;
        }
        $isZombie = str_contains((string) @file_get_contents("/proc/$this->worker/status"), "State:\tZ");
        return $isZombie || !posix_kill($this->worker, 0);
    }

    private function beat(): void
    {
        $this->client->keepHeld();
        $asked = Clock::now();
        $left = ($this->until ?? $this->got + self::SHORTEST) - $asked;
        $limit = min(max($this->patience, $left / 2), Client::ANSWER_TIME);
        $options = $this->text === null ? [] : ['PROGRESS', $this->text];
        try {
            $seconds = $this->client->tell('WORKING', $this->id, $options, $limit);
        } catch (Refused $e) {
            $this->refused($e);
            return;
        } catch (DisqoException) {
            $this->patience = Clock::now() - $asked >= $limit ? 2 * $limit : $this->patience;
            $this->again();
            return;
        }
        $this->patience = max(self::AGAIN, 2 * (Clock::now() - $asked));
        if ($seconds > 0) {
            $this->until = $asked + $seconds;
            $this->next = $asked + min($seconds / self::PARTS, self::LONGEST_BEAT);
        } elseif ($this->until === null && !Job::comesAgain($this->id)) {
            $this->next = null; // the job is delivered at most once, so nobody else gets it
        } else {
            $this->lost();
        }
    }

    /** A node that has forgotten the token, as after a restart, renews no lease after half of the TTL. */
    private function refused(Refused $e): void
    {
        if ($e->class() !== 'TOOLATE') {
            $this->again();
        } elseif ($this->until !== null && $this->until > Clock::now()) {
            $this->next = $this->until;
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
        $this->saidLost = true;
        $this->say('gone');
    }

    private function sayLost(): void
    {
        if (!$this->saidLost) {
            $this->saidLost = true;
            $this->say('lost');
        }
    }

    /** Returns false if the worker is gone. */
    private function say(string $line): bool
    {
        return @fwrite($this->output, "$line\n") !== false;
    }

    /** Lets another worker have the job without waiting for the end of the lease. */
    private function workerDied(bool $failed): void
    {
        if ($this->id === null || !Job::comesAgain($this->id)) {
            return;
        }
        $options = $failed && !$this->waits
            ? Failure::options($this->client, $this->id, $this->tries, 'the process of the worker ended')
            : ['FREE'];
        try {
            $this->client->tell('NACK', $this->id, $options);
        } catch (DisqoException) {
            return; // it comes again when the lease is over
        }
    }
}
