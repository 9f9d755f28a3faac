<?php

/** The connection "disqo" of config/queue.php. What the application sets there comes first. */

declare(strict_types=1);

return [
    'driver' => 'disqo',
    'nodes' => env('DISQO_NODES', '127.0.0.1:7711'), // a URL, or host:port with commas. The next five override a URL
    'discover' => env('DISQO_DISCOVER'), // whether the cluster's other nodes are used while these fail; null: yes
    'spread' => env('DISQO_SPREAD'), // whether each process prefers a random node, and jobs use all nodes; null: no
    'user' => env('DISQO_USER'),
    'password' => env('DISQO_PASSWORD'),
    'tls' => null, // PHP's SSL context options, [] for the usual ones
    'queue' => env('DISQO_QUEUE', 'default'),
    'prefix' => env('DISQO_PREFIX'), // put before the name of each queue, for applications that share a broker
    'database' => env('DISQO_DB'), // the same with a number: the queue mail of database 3 is db3:mail
    'retry_after' => null, // seconds until another worker gets the job of a lost one; null: the queue's RETRY, or 60
    'block_for' => null, // seconds that a worker waits for a job of its first queue, before it looks at the others
    'ttl' => null, // seconds that a job is kept after it was due or its retryUntil; null: the queue's TTL, or no limit
    'keep' => env('DISQO_KEEP'), // seconds that the broker keeps a finished job, as history; null: the queue's KEEP
    'after_commit' => false,
];
