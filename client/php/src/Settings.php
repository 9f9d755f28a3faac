<?php

declare(strict_types=1);

namespace Disqo;

/** Caches what QSET has set for queues. */
final class Settings
{
    /** Seconds for which a reply is used, and for which QGET is not repeated after a refusal. */
    private const FRESH = 5.0;
    private const REFUSED = 60.0;

    /** So many queues are remembered. */
    private const QUEUES_MAX = 1000;

    /** @var array<string, array{float, array<string, mixed>}> by queue: until when they are used, and its settings */
    private array $known = [];

    /**
     * If QGET fails, the settings are the last known ones, or none: a job must not be refused because the broker
     * is older.
     *
     * @return array<string, mixed>
     */
    public function of(Client $client, string $queue): array
    {
        [$until, $settings] = $this->known[$queue] ?? [-INF, []];
        if (Clock::now() < $until) {
            return $settings;
        }
        try {
            $settings = Client::fields($client->call(['QGET', $queue]));
            $seconds = self::FRESH;
        } catch (DisqoException $e) {
            if ($e instanceof Refused && !$e->isTransient()) {
                $seconds = self::REFUSED;
            } elseif (isset($this->known[$queue])) {
                $seconds = self::FRESH;
            } else {
                return []; // a guess must not outlast the outage
            }
        }
        if (count($this->known) >= self::QUEUES_MAX) {
            $this->known = [];
        }
        $this->known[$queue] = [Clock::now() + $seconds, $settings];
        return $settings;
    }
}
