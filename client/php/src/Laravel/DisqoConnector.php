<?php

declare(strict_types=1);

namespace Disqo\Laravel;

use Disqo\Client;
use Disqo\Log;
use Disqo\Url;
use Illuminate\Queue\Connectors\ConnectorInterface;
use InvalidArgumentException;
use Psr\Log\LoggerInterface;
use SensitiveParameter;

/**
 * Creates the queue from its settings: see config.php.
 *
 * @internal
 */
final class DisqoConnector implements ConnectorInterface
{
    /** Seconds that block_for 0 waits. Redis waits forever, and its worker cannot be stopped meanwhile. */
    private const LONGEST_BLOCK = 60.0;

    /**
     * Settings that are refused, unless they have this value. That was their default, so an application has it without
     * having asked for anything if it has cached its configuration, or copied config.php. Other unknown settings get
     * only a warning, because other packages put their own into a connection.
     */
    private const REMOVED = ['keep_place' => null, 'ack_on_return' => false];
    private const REMOVE = 'delete it from config/queue.php, and renew the cached configuration';

    /** What to do about the settings that have no effect. The first two are of Laravel's Redis driver. */
    private const ADVICE = [
        'connection' => 'set nodes, user, password, tls, prefix and database instead',
        'migration_batch_size' => 'the broker queues delayed jobs by itself',
        'keep_place' => self::REMOVE,
        'ack_on_return' => self::REMOVE,
    ];

    /** @param array<string, mixed> $redis the section "redis" of config/database.php */
    public function __construct(private readonly ?LoggerInterface $log = null, private readonly array $redis = [])
    {
    }

    /** @param array<string, mixed> $config */
    public function connect(array $config): DisqoQueue
    {
        $defaults = require __DIR__ . '/config.php';
        $defaults = array_replace($defaults, self::emptyOnes($defaults));
        $config = array_diff_key($config, self::emptyOnes($config)) + $defaults;
        foreach (self::REMOVED as $name => $harmless) {
            if (($config[$name] ?? $harmless) !== $harmless) {
                throw new InvalidArgumentException("disqo: there is no setting $name: " . self::REMOVE);
            }
        }
        $log = new Log($this->log);
        foreach (array_keys(array_diff_key($config, $defaults)) as $name) {
            $advice = self::ADVICE[$name] ?? 'the settings are ' . implode(', ', array_keys($defaults));
            $log->warning("the setting $name of the queue connection has no effect: $advice", []);
        }
        $this->warnOfSharedQueues($config, $log);
        $client = $this->client($config);
        $database = (int) $config['database'];
        return new DisqoQueue(
            $client,
            $log,
            (string) ($config['queue'] ?? 'default'),
            isset($config['retry_after']) ? (int) $config['retry_after'] : null,
            is_numeric($config['block_for']) ? ((float) $config['block_for'] ?: self::LONGEST_BLOCK) : 0.0,
            (int) $config['ttl'] ?: null,
            (bool) $config['after_commit'],
            ($database === 0 ? '' : "db$database:") . $config['prefix'],
            self::keep($config['keep']),
        );
    }

    /**
     * A setting that is null leaves the choice to the URL, or to the client's default.
     *
     * @param array<string, mixed> $config
     */
    private function client(#[SensitiveParameter] array $config): Client
    {
        $nodes = is_array($config['nodes']) ? $config['nodes'] : explode(',', $config['nodes'] ?? '');
        $options = array_filter([
            'password' => $config['password'],
            'user' => $config['user'],
            'tls' => $config['tls'],
            'log' => $this->log,
            'discover' => isset($config['discover']) ? filter_var($config['discover'], FILTER_VALIDATE_BOOL) : null,
            'spread' => isset($config['spread']) ? self::spread($config['spread']) : null,
        ], fn (mixed $option): bool => $option !== null);
        $url = implode(',', $nodes);
        return Url::matches($url)
            ? Client::fromUrl($url, ...$options)
            : new Client(array_map('trim', array_values($nodes ?: [''])), ...$options);
    }

    /**
     * Returns null for each empty setting. An empty prefix silences a warning, and Client decides about a password.
     *
     * @param array<string, mixed> $config
     * @return array<string, null>
     */
    private static function emptyOnes(array $config): array
    {
        return array_fill_keys(array_diff(array_keys($config, '', true), ['prefix', 'password']), null);
    }

    private static function spread(mixed $setting): bool
    {
        return filter_var($setting, FILTER_VALIDATE_BOOL, FILTER_NULL_ON_FAILURE)
            ?? throw new InvalidArgumentException('disqo: the setting spread (DISQO_SPREAD) must be true or false');
    }

    /** Returns the setting keep in seconds, 0 if it is not set. */
    private static function keep(mixed $setting): int
    {
        if ($setting && (!is_numeric($setting) || $setting < 0)) {
            throw new InvalidArgumentException('disqo: the setting keep (DISQO_KEEP) must be a number of seconds');
        }
        return (int) ceil((float) $setting);
    }

    /**
     * Applications that Redis keeps apart would run each other's jobs. Their prefix and database cannot simply be
     * adopted: that would rename queues that have jobs. Web requests do not repeat the warning.
     *
     * @param array<string, mixed> $config
     */
    private function warnOfSharedQueues(array $config, Log $log): void
    {
        $connection = $this->redis[$config['connection'] ?? 'default'] ?? [];
        $ofRedis = array_filter([
            'prefix' => $connection['prefix'] ?? $connection['options']['prefix'] ?? $this->redis['options']['prefix']
                ?? null,
            'database' => $connection['database'] ?? null,
        ]);
        if ($ofRedis !== [] && !isset($config['prefix']) && !isset($config['database']) && PHP_SAPI === 'cli') {
            $advice = 'set DISQO_PREFIX or DISQO_DB; an empty DISQO_PREFIX says that the broker is not shared';
            $log->warning("the prefix and database of Redis do not apply to Disqo: $advice", $ofRedis);
        }
    }
}
