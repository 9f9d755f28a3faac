<?php

declare(strict_types=1);

namespace Disqo;

/**
 * Reads the address of a node: host:port, with or without brackets around an IPv6 host.
 *
 * @internal
 */
final class Address
{
    public const USUAL = self::USUAL_HOST . ':' . self::USUAL_PORT;

    private const USUAL_HOST = '127.0.0.1';
    private const USUAL_PORT = 7711;

    /** Text after the number is ignored, as in "host:7711/". A path may have any port, also -1. */
    private const PORT = '~:\s*(?:([+-]?\d+)[^:\]]*)?$~';

    public static function host(string $address): string
    {
        $host = trim((string) preg_replace(['~^\w+://~', self::PORT], '', $address), '[]');
        return $host === '' ? self::USUAL_HOST : $host;
    }

    /** Returns the address for stream_socket_client(). It may also be a path, or name its own transport. */
    public static function url(string $address, bool $tls): string
    {
        $host = self::host($address);
        if (str_starts_with($host, '/')) {
            return "unix://$host";
        }
        $transport = strstr($address, '://', true) ?: ($tls ? 'tls' : 'tcp');
        preg_match(self::PORT, $address, $found);
        $port = (int) ($found[1] ?? self::USUAL_PORT);
        return "$transport://" . (str_contains($host, ':') ? "[$host]" : $host) . ":$port";
    }
}
