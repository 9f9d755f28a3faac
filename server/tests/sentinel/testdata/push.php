<?php
// Pushes with the Sentinel support of Predis (Debian: php-predis); see script in failover_test.go.
error_reporting(E_ALL & ~E_DEPRECATED);
require 'Predis/Autoloader.php';
Predis\Autoloader::register();

$sentinels = array_map(fn ($address) => "tcp://$address", array_slice($argv, 1));
$master = new Predis\Client($sentinels, ['replication' => 'sentinel', 'service' => 'mymaster']);
while ($line = fgets(STDIN)) {
    [$element, $name] = explode(' ', trim($line));
    try {
        $master->rpush($name, $element);
        echo "ok\n";
    } catch (Predis\PredisException $e) {
        echo get_class($e), ': ', $e->getMessage(), "\n";
    }
}
