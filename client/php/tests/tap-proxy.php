<?php

/** The process of Tap. Arguments: the node's address, record. It prints its own address. */

declare(strict_types=1);

$context = stream_context_create(['socket' => ['tcp_nodelay' => true]]);
$server = stream_socket_server('tcp://127.0.0.1:0', context: $context);
echo stream_socket_get_name($server, false), "\n";
$sockets = [(int) $server => $server];
$peers = [];
while (true) {
    $ready = $sockets;
    $none = null;
    stream_select($ready, $none, $none, null);
    $socket = reset($ready);
    if ($socket === $server) {
        $client = stream_socket_accept($server);
        $node = stream_socket_client("tcp://$argv[1]", context: $context);
        $sockets += [(int) $client => $client, (int) $node => $node];
        $peers += [(int) $client => [$node, true], (int) $node => [$client, false]];
        continue;
    }
    [$peer, $isClient] = $peers[(int) $socket];
    $bytes = (string) @stream_socket_recvfrom($socket, 1 << 16);
    if ($bytes === '') {
        unset($sockets[(int) $socket], $sockets[(int) $peer]);
        fclose($socket);
        fclose($peer);
        continue;
    }
    if ($isClient && preg_match_all('/\*\d+\r\n\$\d+\r\n(\w+)/', $bytes, $names) > 0) {
        file_put_contents($argv[2], implode(' ', $names[1]) . "\n", FILE_APPEND);
    }
    @fwrite($peer, $bytes);
}
