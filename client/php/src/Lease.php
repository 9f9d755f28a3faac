<?php

declare(strict_types=1);

namespace Disqo;

use WeakReference;

/**
 * Keeps a job from other workers while its handler runs. PHP has no threads, and runs no signal handler while it waits
 * in a system call. So another process renews the lease: see Keeper, which also lists the lines that it understands.
 *
 * If this process ends while it has a job, the other one sends a NACK. For a held job that is no failure, unless the
 * handler has ended the process: then this one says "failed" first.
 *
 * @internal
 */
final class Lease
{
    /** Seconds that a job has if the producer says nothing. */
    public const USUAL = 300.0;

    private ?KeeperProcess $keeper = null;

    /** @var array<string, mixed> those of the client, as the keeper knows them */
    private array $settings = [];

    /** @var array<string, string> the nodes that the keeper has discovered */
    private array $discovered = [];

    private ?string $id = null;
    private bool $lost = false;
    private bool $gone = false;

    /** No WORKING is sent for the job before this time of Clock. */
    private float $quietUntil = 0.0;

    /** @param ?int $stopTime with it, the keeper has a Watch */
    public function __construct(
        private readonly Client $client,
        private readonly bool $held,
        private readonly ?int $stopTime,
    ) {
    }

    /** Ends the process that renews the leases. */
    public function __destruct()
    {
        $this->keeper = null;
    }

    /** Call it before asking for a job: on a busy machine, a short lease is over before PHP has started. */
    public function prepare(): void
    {
        if ($this->keeper === null || $this->keeper->hasEnded() || !$this->keeper->isOwn()) {
            $this->start();
        }
    }

    /**
     * Runs a GETJOB with HELD in the keeper. Only that process can keep the connection busy while a handler runs.
     *
     * @param list<string|int> $words
     * @param ?string $done see Client::fetch(), also for $result
     */
    public function fetchHeld(array $words, float $limit, ?string &$done, ?string $result): mixed
    {
        $this->prepare();
        $this->shareSettings();
        $this->keeper->write('fetch ' . Keeper::encode([$words, $limit, $done, $result]));
        $line = $this->keeper->read($limit * count($this->settings['nodes']))
            ?? throw new Unanswered('the process that renews leases has ended');
        [$error, $reply, $done, $discovered] = Keeper::decode($line);
        if ($discovered !== $this->discovered) {
            $this->discovered = $discovered;
            $this->client->adopt($discovered);
        }
        return $error === null ? $reply : throw new $error($reply);
    }

    public function hold(string $id, int $tries, string $queue): void
    {
        $this->announce($id, $tries, $queue);
        if ($this->keeper->hasEnded()) { // the write has shown it
            $this->announce($id, $tries, $queue);
        }
    }

    /**
     * Ends the renewal of a job, by default of the one that is held. No WORKING is sent after that, since it would take
     * the job from its queue. Returns how many seconds the lease still has.
     */
    public function release(?string $id = null): float
    {
        if ($this->id === null || ($id ?? $this->id) !== $this->id) {
            return 0.0;
        }
        $this->id = null;
        if (Clock::now() < $this->quietUntil) {
            $this->keeper->write('release');
            if (Clock::now() < $this->quietUntil) { // so the keeper finds the line before it sends anything
                return self::USUAL;
            }
        }
        return $this->end('end');
    }

    /** Ends the keeper, and with it its connections. The next job starts another one. */
    public function close(): void
    {
        $this->id = $this->keeper = null;
    }

    public function isLost(string $id): bool
    {
        if ($id !== $this->id) {
            return true;
        }
        $this->hear();
        return $this->lost;
    }

    /** Whether the broker has said that the job has ended or another worker has it. An outage is not enough. */
    public function isGone(string $id): bool
    {
        return $id === $this->id && $this->isLost($id) && $this->gone;
    }

    /** Gives the keeper a text for the next renewals of a job, if that is still held. */
    public function progress(string $id, string $text): void
    {
        if ($id === $this->id && $this->keeper->isOwn()) {
            $progress = $this->keeper->progress ?? throw new DisqoException(
                'progress needs ' . implode(', ', Progress::FUNCTIONS) . ': remove them from disable_functions'
            );
            $progress->put($id, $text);
        }
    }

    /** Lets the keeper fail the held job if its handler outlasts so many seconds from now. 0 takes that back. */
    public function limit(int $seconds): void
    {
        $this->keeper->write("limit $seconds");
    }

    /** Tells the keeper whether the held job has yet to start. If so, the end of this process is not its fault. */
    public function setWaiting(bool $waits): void
    {
        $this->keeper->write('waits ' . (int) $waits);
    }

    /** Tells the Watch that the worker stops. A signal handler may call it. */
    public function tellStop(bool $hurried): void
    {
        if ($this->keeper?->isOwn()) {
            $this->keeper->write('stop ' . (int) $hurried);
        }
    }

    /** Lets the keeper give the held job back, in one short attempt. */
    public function abandon(): void
    {
        $this->id = null;
        $this->end('back');
    }

    /** Reads what the keeper has said about the held job. */
    private function hear(): void
    {
        while (!$this->gone && $this->keeper->isOwn() && $this->keeper->hasOutput()) {
            $line = $this->keeper->read();
            $this->lost = $this->lost || in_array($line, ['lost', 'gone', null], true);
            $this->gone = $line === 'gone';
            if ($line === null) {
                return;
            }
        }
    }

    private function announce(string $id, int $tries, string $queue): void
    {
        $this->prepare();
        $this->shareSettings();
        $this->id = $id;
        $this->lost = $this->gone = false;
        $this->quietUntil = Clock::now() + Keeper::FIRST_BEAT;
        $this->keeper->write("hold $id $tries " . bin2hex($queue));
    }

    private function shareSettings(): void
    {
        if ($this->held && $this->settings !== []) {
            return; // the keeper discovers nodes itself, and a new client would close the connection of a job
        }
        $settings = $this->client->settings();
        if ($settings !== $this->settings) { // for example, HELLO has named more nodes
            $this->settings = $settings;
            $settings['name'] ??= ProcessName::get(); // the other process speaks for this one
            $this->keeper->write('settings ' . Keeper::encode($settings));
        }
    }

    /** Waits until the keeper has ended the renewal, and returns how many seconds the lease still has. */
    private function end(string $line): float
    {
        $this->keeper->write($line);
        do {
            $answer = $this->keeper->read();
        } while ($answer === 'lost' || $answer === 'gone');
        return (float) ($answer ?? self::USUAL);
    }

    /** The process ends by itself. The keeper must hear that before it sees the end, and returns the job as held. */
    private function fail(): void
    {
        if ($this->id !== null && $this->keeper->isOwn()) {
            $this->id = null;
            $this->end('failed');
        }
    }

    private function start(): void
    {
        $this->keeper = new KeeperProcess($this->held, $this->client->settings()['tls'] !== null);
        $this->id = null;
        $this->settings = [];
        if ($this->stopTime !== null) {
            $this->keeper->write("watch $this->stopTime");
        }
        if ($this->held) {
            $lease = WeakReference::create($this);
            register_shutdown_function(static fn () => $lease->get()?->fail());
        }
    }
}
