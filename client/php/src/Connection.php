<?php

declare(strict_types=1);

namespace Disqo;

use RuntimeException;

/**
 * A socket that speaks RESP2. Each command of a pipeline has its own reply, also if another one is refused. phpredis
 * discards them all then, and with them a job that GETJOB has delivered.
 *
 * Replies have the types of phpredis' rawCommand(): a null string is false, and a null array is empty. An error is
 * returned as a Refused. After Unanswered, the connection is of no further use.
 *
 * @internal
 */
final class Connection
{
    /** A load balancer may drop a connection that is silent for longer than so many seconds. */
    public const SILENCE_MAX = 4.0;

    /** After so many idle seconds, a gateway may have forgotten a connection, and it is not worth a PING. */
    private const STALE = 30.0;

    /** The most bytes that one read asks for. */
    private const READ_MAX = 1 << 16;

    /** The longest time limit that poll() takes, in seconds. It also stands for none. */
    private const TIMEOUT_MAX = 2_000_000;

    private const PING = "*1\r\n$4\r\nPING\r\n";

    /** Whether the last Unanswered came from a time limit. Otherwise the connection has broken. */
    public bool $timedOut = false;

    /** Whether the connection has the name of a worker, or cannot get one. */
    public bool $named = false;

    /** When the last reply came, in seconds of Clock. */
    private float $repliedAt = 0.0;

    /** The same by the system's clock, which goes on while a virtual machine is suspended. */
    private float $repliedAtByWall = 0.0;

    /** How many replies to keep-alive PINGs come before the next reply. */
    private int $pongs = 0;

    /** The last error in the reply that is being read. EXEC has them inside its array. */
    private ?Refused $error = null;

    /** The process that has opened it. */
    private readonly int $owner;

    /** @param resource $socket */
    private function __construct(private $socket)
    {
        $this->owner = getmypid();
    }

    public function __destruct()
    {
        if ($this->owner === getmypid() && is_resource($this->socket)) {
            $this->close();
        }
    }

    /**
     * @param array<string, mixed> $tls PHP's SSL context options
     * @param float $limit in seconds
     */
    public static function open(string $url, array $tls, float $limit): self
    {
        $context = stream_context_create(['socket' => ['tcp_nodelay' => true], 'ssl' => $tls]);
        $code = 0;
        $socket = Quietly::run(function () use ($url, $limit, $context, &$code): mixed {
            return stream_socket_client($url, $code, timeout: $limit, context: $context);
        }, $why);
        return $socket === false
            ? throw new Unreachable('no connection', 0, new RuntimeException($why ?? 'the TLS handshake failed', $code))
            : new self($socket);
    }

    /** Ends the connection, even if a child process has inherited the socket. With TLS, fclose() does that. */
    public function close(): void
    {
        Quietly::run(function (): void {
            if (!isset(stream_get_meta_data($this->socket)['crypto'])) {
                stream_socket_shutdown($this->socket, STREAM_SHUT_RDWR);
            }
            fclose($this->socket);
        });
    }

    /** Returns the seconds since the last reply. */
    public function idleTime(): float
    {
        return max(Clock::now() - $this->repliedAt, microtime(true) - $this->repliedAtByWall);
    }

    public function isStale(): bool
    {
        return $this->idleTime() > self::STALE;
    }

    /** Whether the peer has neither closed the connection nor written anything that is still unread. */
    public function isQuiet(): bool
    {
        $ready = [$this->socket];
        $none = null;
        return Quietly::run(fn (): mixed => stream_select($ready, $none, $none, 0)) === 0;
    }

    /**
     * Sends commands in one write.
     *
     * @param list<list<string|int|float>> $commands
     */
    public function send(array $commands, float $limit): void
    {
        $text = '';
        foreach ($commands as $words) {
            $text .= '*' . count($words) . "\r\n";
            foreach ($words as $word) {
                if (is_float($word) && is_finite($word)) { // a cast keeps only 14 digits
                    $word = sprintf('%.17h', $word); // as phpredis writes it, in any locale
                }
                $length = strlen((string) $word);
                $text .= "\$$length\r\n$word\r\n";
            }
        }
        $this->write($text, $limit);
    }

    /**
     * Returns the next reply.
     *
     * @param bool $whole whether an array keeps its errors as elements. Otherwise the last error stands for it
     */
    public function receive(float $limit, bool $whole = false): mixed
    {
        $this->setTimeout($limit);
        return Quietly::run(function () use ($whole): mixed {
            $this->skipPongs();
            return $this->reply($this->line(), $whole);
        });
    }

    /** Like receive(), for a command that blocks. It writes PINGs meanwhile, which the node answers afterwards. */
    public function await(float $limit): mixed
    {
        return Quietly::run(function () use ($limit): mixed {
            $this->setTimeout($limit);
            $this->skipPongs();
            $pings = 0;
            for ($left = $limit;; $left -= self::SILENCE_MAX) {
                $this->setTimeout(min($left, self::SILENCE_MAX));
                $first = fgetc($this->socket);
                if ($first !== false) {
                    $this->pongs = $pings;
                    return $this->reply($first . $this->line());
                }
                if ($left <= self::SILENCE_MAX || !stream_get_meta_data($this->socket)['timed_out']) {
                    throw $this->failure();
                }
                $this->write(self::PING, $limit);
                $pings++;
            }
        });
    }

    /** Writes a PING without waiting for its reply, so that a slow node does not cost the connection. */
    public function keepAlive(float $limit): void
    {
        if ($this->pongs > 0 && !$this->isQuiet()) {
            $this->pongs--;
            $this->receive($limit);
        }
        $this->write(self::PING, $limit);
        $this->pongs++;
    }

    private function write(string $text, float $limit): void
    {
        $this->setTimeout($limit);
        if (Quietly::run(fn (): mixed => fwrite($this->socket, $text)) !== strlen($text)) {
            throw $this->failure();
        }
    }

    private function setTimeout(float $seconds): void
    {
        $seconds = $seconds > 0 ? min($seconds, self::TIMEOUT_MAX) : self::TIMEOUT_MAX;
        stream_set_timeout($this->socket, (int) $seconds, (int) ceil(fmod($seconds, 1) * 1e6));
    }

    private function skipPongs(): void
    {
        for (; $this->pongs > 0; $this->pongs--) {
            $this->reply($this->line());
        }
    }

    private function reply(string $line, bool $whole = false): mixed
    {
        $value = $this->value($line);
        $error = $this->error;
        $this->error = null;
        $this->repliedAt = Clock::now();
        $this->repliedAtByWall = microtime(true);
        return $whole ? $value : $error ?? $value;
    }

    /** Reads the rest of the value that begins with a line. */
    private function value(string $line): mixed
    {
        $rest = substr($line, 1, -2);
        switch ($line[0]) {
            case '$':
                return $rest === '-1' ? false : $this->bytes((int) $rest);
            case ':':
                return (int) $rest;
            case '+':
                return $rest;
            case '*':
                $values = [];
                for ($count = (int) $rest; $count > 0; $count--) {
                    $values[] = $this->value($this->line());
                }
                return $values;
            case '-':
                return $this->error = new Refused($rest);
            default:
                throw $this->failure('the reply is not in the Redis protocol');
        }
    }

    private function line(): string
    {
        $line = fgets($this->socket);
        return $line !== false && $line[-1] === "\n" ? $line : throw $this->failure();
    }

    /** Reads a string and the end of its line. */
    private function bytes(int $length): string
    {
        $text = '';
        while (($missing = $length + 2 - strlen($text)) > 0) {
            $part = fread($this->socket, min($missing, self::READ_MAX));
            $text .= $part === false || $part === '' ? throw $this->failure() : $part;
        }
        return substr($text, 0, -2);
    }

    private function failure(?string $why = null): Unanswered
    {
        $this->timedOut = stream_get_meta_data($this->socket)['timed_out'];
        $cause = new RuntimeException($why ?? ($this->timedOut ? 'timed out' : 'the connection is closed'));
        return new Unanswered('no reply, so it is not known whether the command was executed', 0, $cause);
    }
}
