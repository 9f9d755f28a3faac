<?php

declare(strict_types=1);

namespace Disqo\Laravel;

use Disqo\Client;

/**
 * The options with which a connection adds jobs. Its own settings come first, then those of the queue (QSET).
 *
 * @internal
 */
final class Terms
{
    /** Seconds, if neither the connection nor the queue has a value. */
    private const RETRY = 60;

    /** The longest TTL with the option spread: 100 years. One near LONGEST_TTL would give the queue to the leader. */
    private const SPREAD_TTL = 3153600000;

    /**
     * @param ?int $retryAfter seconds until another worker gets a job if its worker was lost
     * @param ?int $ttl seconds that a job is kept after it was due, or after its retryUntil
     * @param int $keep seconds that the broker keeps a job after its end; 0: as the queue says
     */
    public function __construct(
        private readonly Client $client,
        private readonly ?int $retryAfter,
        private readonly ?int $ttl,
        private readonly int $keep,
    ) {
    }

    /** @return array<string, int|string|null> options of Client::add() */
    public function of(string $queue, string $payload, int $delay): array
    {
        $ttl = $this->ttl($queue);
        $longest = $ttl > self::SPREAD_TTL ? Client::LONGEST_TTL : $this->longestTtl(); // a user may want the leader
        $delay = max(0, min($delay, $longest - Client::USUAL_TTL));
        if ($ttl < $longest) {
            $retryUntil = (int) (json_decode($payload, true)['retryUntil'] ?? 0);
            $ttl += max($delay, $retryUntil - time());
        }
        $settings = $this->client->settingsForAdd($queue);
        $retry = $this->retryAfter ?? (($settings['retry'] ?? 0) ?: self::RETRY);
        return [
            'delay' => $delay,
            'retry' => max(1, $retry), // 0 would mean at most once, which loses a released job
            'ttl' => (int) min($ttl, $longest),
            'keep' => $this->keep ?: null,
            'maxTries' => isset($settings['maxtries']) && self::limitsItsTries($payload) ? 0 : null,
            'group' => Groups::ofPayload($payload),
        ];
    }

    /**
     * Returns payload and options of a job that continues accepted work, so that no setting may refuse it. An ORDERED
     * queue takes no DELAY: there the job waits when its turn has come. That needs fresh settings.
     *
     * @return array{string, array<string, int|string|bool|null>}
     */
    public function ofFollowUp(string $queue, string $payload, int $delay): array
    {
        $options = ['followUp' => true] + $this->of($queue, $payload, $delay);
        if ($delay > 0 && isset($this->client->queueSettings($queue)['ordered'])) {
            return [Payload::dueIn($payload, $options['delay']), ['delay' => 0] + $options];
        }
        return [$payload, $options];
    }

    /** Whether a job whose TTL has $left seconds would leave a worker too little time after a delay. */
    public function expiresEarly(string $queue, int $left, int $delay): bool
    {
        return $left - $delay < min($this->ttl($queue), Client::USUAL_TTL);
    }

    /** Whether a job has $tries or retryUntil(), which the MAXTRIES of its queue must not cut short. */
    public static function limitsItsTries(string $payload): bool
    {
        $fields = json_decode($payload, true);
        return isset($fields['maxTries']) || isset($fields['retryUntil']);
    }

    private function ttl(string $queue): int
    {
        return $this->ttl ?? $this->client->settingsForAdd($queue)['ttl'] ?? $this->longestTtl();
    }

    private function longestTtl(): int
    {
        return $this->client->spreads() ? self::SPREAD_TTL : Client::LONGEST_TTL;
    }
}
