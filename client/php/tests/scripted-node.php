<?php

/** The process of Scripted. Arguments: replies in JSON, record, delay of HELLO. It prints its address. */

declare(strict_types=1);

$replies = json_decode($argv[1], true) + ['//' => '-ERR unknown command'];
$server = stream_socket_server('tcp://127.0.0.1:0');
echo stream_socket_get_name($server, false), "\n";
$sockets = [$server];
while (true) {
    [$ready, $none] = [$sockets, null];
    stream_select($ready, $none, $none, null);
    foreach ($ready as $key => $socket) {
        if ($socket === $server) {
            $sockets[] = stream_socket_accept($server);
        } elseif (($head = fgets($socket)) === false) {
            unset($sockets[$key]);
        } else {
            $word = fn (): string => substr(stream_get_contents($socket, (int) substr(fgets($socket), 1) + 2), 0, -2);
            $command = implode(' ', array_map($word, range(1, (int) substr($head, 1))));
            file_put_contents($argv[2], "$command\n", FILE_APPEND);
            $matches = fn (string $pattern): bool => preg_match($pattern, $command) === 1;
            $pattern = current(array_filter(array_keys($replies), $matches));
            $turns = (array) $replies[$pattern];
            $replies[$pattern] = array_slice($turns, 1) ?: $turns;
            usleep($command === 'HELLO' ? (int) ($argv[3] * 1e6) : 0);
            @fwrite($socket, $turns[0] === '' ? '' : "$turns[0]\r\n");
        }
    }
}
