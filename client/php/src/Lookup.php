<?php

declare(strict_types=1);

namespace Disqo;

/**
 * The unfinished jobs that have a key, in the whole cluster.
 *
 * @internal
 */
final class Lookup
{
    private const UNFINISHED = ['STATE', 'queued', 'STATE', 'active', 'STATE', 'delayed', 'STATE', 'dead'];

    /** A page ends with an element that begins so if a node has not answered. */
    private const INCOMPLETE = 'incomplete: ';

    /**
     * Returns their ids, the newest first. Only a fault leaves several. It throws if it finds none while a node does
     * not answer.
     *
     * @return list<string>
     */
    public static function ids(Client $client, string $queue, string $key): array
    {
        $options = ['QUEUE', $queue, 'UNIQUE', $key, ...self::UNFINISHED, 'REPLY', 'all', 'CLUSTER'];
        $created = [];
        $missing = null;
        $cursor = '0';
        do {
            $reply = $client->call(['JSCAN', $cursor, ...$options]);
            $cursor = (string) $reply[0];
            foreach ([...$reply[1], ...array_slice($reply, 2)] as $element) {
                if (is_string($element)) {
                    $missing = substr($element, strlen(self::INCOMPLETE));
                } else {
                    $job = Client::fields($element);
                    $created[$job['id']] = $job['ctime'];
                }
            }
        } while ($cursor !== '0');
        if ($created === [] && $missing !== null) {
            throw new Refused("INCOMPLETE $missing, which may have a job with this key; try again when it is back");
        }
        arsort($created);
        return array_keys($created);
    }
}
