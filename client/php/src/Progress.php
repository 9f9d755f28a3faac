<?php

declare(strict_types=1);

namespace Disqo;

/**
 * Carries the latest progress text from a worker to its Keeper, in a socket that holds at most one datagram.
 *
 * The worker has both ends, and takes an unread text out before it puts the next one in. A pipe would fill up while the
 * keeper waits for a node, and then either block the handler or drop the latest text.
 *
 * @internal
 */
final class Progress
{
    public const FUNCTIONS = ['stream_socket_pair', 'stream_socket_sendto', 'stream_socket_recvfrom'];

    /** The broker takes so many bytes. */
    private const TEXT_MAX = 512;

    /** More than a delivery and a text have. */
    private const DATAGRAM_MAX = 1024;

    /** The last datagram that was read: a delivery, a blank and the text. */
    private string $latest = '';

    /**
     * @param resource $reader
     * @param ?resource $writer null in the keeper
     */
    public function __construct(public readonly mixed $reader, private readonly mixed $writer = null)
    {
        stream_set_blocking($reader, false);
    }

    /** Returns null if PHP's configuration forbids it. A worker that reports no progress does not need it. */
    public static function open(): ?self
    {
        if (array_filter(self::FUNCTIONS, 'function_exists') !== self::FUNCTIONS) {
            return null;
        }
        $ends = stream_socket_pair(STREAM_PF_UNIX, STREAM_SOCK_DGRAM, 0)
            ?: throw new DisqoException('cannot create a socket for the process that renews leases');
        stream_set_blocking($ends[1], false);
        return new self(...$ends);
    }

    /** @param string $delivery the job's id and token */
    public function put(string $delivery, string $text): void
    {
        $this->take();
        stream_socket_sendto($this->writer, "$delivery " . Reason::cut($text, self::TEXT_MAX));
    }

    /** Returns the latest text, or null if that is of another delivery. */
    public function of(string $delivery): ?string
    {
        $this->latest = $this->take() ?: $this->latest;
        return str_starts_with($this->latest, "$delivery ") ? substr($this->latest, strlen("$delivery ")) : null;
    }

    private function take(): string|false
    {
        return stream_socket_recvfrom($this->reader, self::DATAGRAM_MAX);
    }
}
