<?php

// Takes a job through all its states. The argument is host:port.

require 'Pheanstalk/autoload.php';

[$host, $port] = explode(':', $argv[1]);
$client = Pheanstalk\Pheanstalk::create($host, (int) $port);
$client->useTube('mail')->put('hello', 5, 0, 3600);
$job = $client->watchOnly('mail')->reserve();
echo $job->getData(), "\n";
$client->touch($job);
$client->release($job, 6, 3600);
echo $client->statsJob($client->peekDelayed())['state'], "\n";
$client->kickJob($job);
$client->bury($client->reserve(), 7);
$stats = $client->statsJob($client->peekBuried());
echo "{$stats['state']}\nreserves {$stats['reserves']}, priority {$stats['pri']}\n";
echo implode(' ', $client->listTubes()), "\n";
$client->pauseTube('mail', 3600);
$client->kick(10);
$client->resumeTube('mail');
$job = $client->reserve();
echo "reserved {$client->statsTube('mail')['current-jobs-reserved']}, puts {$client->stats()['total-jobs']}\n";
$client->delete($job);
echo $client->reserveWithTimeout(0) === null ? "empty\n" : "a job\n";
try {
    $client->delete($job);
} catch (Pheanstalk\Exception\JobNotFoundException) {
    echo "gone\n";
}
