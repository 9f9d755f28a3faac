<?php

declare(strict_types=1);

namespace Disqo;

use Psr\Log\LoggerInterface;
use Throwable;

/**
 * Writes to a PSR-3 logger or, if there is none, to PHP's error log.
 *
 * @internal
 */
final class Log
{
    /** Control characters, separators of lines and changes of direction, as bytes: a name need not be valid UTF-8. */
    private const UNSAFE = '/[\x00-\x1f\x7f]|\xc2[\x80-\x9f]|\xe2\x80[\xa8-\xae]|\xe2\x81[\xa6-\xa9]/';

    public function __construct(private readonly ?LoggerInterface $logger)
    {
    }

    /** @param array<string, scalar> $context */
    public function info(string $message, array $context): void
    {
        $this->write('info', $message, $context);
    }

    /** @param array<string, scalar> $context */
    public function warning(string $message, array $context): void
    {
        $this->write('warning', $message, $context);
    }

    /**
     * @param array<string, scalar> $context
     * @param ?Throwable $cause a logger gets it as "exception", as PSR-3 says
     */
    public function error(string $message, array $context, ?Throwable $cause = null): void
    {
        $hasCause = $cause !== null && $this->logger !== null;
        $this->write('error', $message, $context + ($hasCause ? ['exception' => $cause] : []));
    }

    /** @param array<string, scalar|Throwable> $context */
    private function write(string $level, string $message, array $context): void
    {
        if ($this->logger !== null) {
            try {
                $fields = array_map(fn (mixed $v): mixed => is_string($v) ? self::escape($v) : $v, $context);
                $this->logger->log($level, self::escape("disqo: $message"), $fields);
                return;
            } catch (Stopped $e) {
                throw $e; // it is meant for the handler that has called the client
            } catch (Throwable $e) { // a broken logger must neither hide the line nor fail the running job
                $context = ['logger' => $e->getMessage()] + array_diff_key($context, ['exception' => true]);
            }
        }
        $flags = JSON_UNESCAPED_SLASHES | JSON_UNESCAPED_UNICODE | JSON_INVALID_UTF8_SUBSTITUTE;
        error_log(self::escape("disqo: $message " . json_encode($context, $flags)));
    }

    /** Writes the characters that could start another line or control a terminal as JSON does. */
    private static function escape(string $text): string
    {
        $escape = fn (array $found): string => $found[0] === "\x7f" ? '\u007f' : trim(json_encode($found[0]), '"');
        return preg_replace_callback(self::UNSAFE, $escape, $text);
    }
}
