<?php

declare(strict_types=1);

namespace Disqo;

use InvalidArgumentException;
use SensitiveParameter;

/**
 * Reads the broker's URL, as docs/reference/url.md defines it. No error quotes the URL: if a password is not
 * percent-encoded, it can end up in any of its parts.
 *
 * @internal
 */
final class Url
{
    private const USUAL_PORT = 7711;
    private const ENCODE = 'percent-encode special characters in the login, such as @ , / ? # and %';
    private const NODE = '~^(?:([^:/?@]*)://)?(?:([^/?]*)@)?([^/?]*)([^?]*)\??(.*)$~D';
    private const PLACE = '~^([\w.-]+|\[([^\]]+)\])(?::(\d{0,5}))?$~D';

    /** @var list<string> */
    private array $nodes = [];
    private bool $tls = false;
    private string $user = '';
    private string $password = '';

    /** @var array<string, string> the options that are set */
    private array $query = [];

    public function __construct(#[SensitiveParameter] string $text)
    {
        $mayShowNames = !str_contains((string) strstr($text, '?'), '@');
        if (preg_match('~;\s*disqos?://~', $text)) {
            throw self::bad('separates its nodes with a semicolon: use a comma');
        }
        foreach (array_diff(array_map('trim', explode(',', $text)), ['']) as $node) {
            $this->read($node);
        }
        if ($this->nodes === []) {
            throw self::bad('names no node: write disqo://host:port');
        }
        foreach (array_diff(array_keys($this->query), ['spread', 'discover', 'ssl_ca_certs']) as $name) {
            $shown = $mayShowNames ? " \"$name\"" : '';
            throw self::bad("has an unknown option$shown: it takes spread, discover and ssl_ca_certs");
        }
    }

    /** Whether a text is meant as a URL. An address may name a transport, as in tls://host, but it has no login. */
    public static function matches(#[SensitiveParameter] string $text): bool
    {
        return preg_match('~disqos?://|^\s*(\w+://)?[^/]*@~i', $text) === 1;
    }

    /**
     * Returns the arguments of Client's constructor.
     *
     * @param array<string, mixed> $options override the URL, unless they are null or empty
     * @return array<string, mixed>
     */
    public function arguments(#[SensitiveParameter] array $options): array
    {
        $options = self::given($options);
        return ['tls' => $this->context($options['tls'] ?? null)] + $options + self::given([
            'nodes' => $this->nodes,
            'user' => $this->user,
            'password' => $this->password,
            'discover' => $this->flag('discover'),
            'spread' => $this->flag('spread'),
        ]);
    }

    /** Reads what is between two commas. A further node may repeat what the first one says. */
    private function read(#[SensitiveParameter] string $text): void
    {
        if (str_contains($text, '#') || !preg_match(self::NODE, $text, $parts, PREG_UNMATCHED_AS_NULL)) {
            throw self::bad('has a # or a line break: ' . self::ENCODE);
        }
        [, $scheme, $login, $place, $path, $query] = $parts;
        $tls = $scheme === null ? $this->tls : match (strtolower($scheme)) {
            'disqo' => false,
            'disqos' => true,
            default => throw self::bad('must begin with disqo:// or, for TLS, disqos://'),
        };
        [$user, $password] = array_map(self::decoded(...), explode(':', $login ?? '', 2) + ['', '']);
        if ($this->nodes === []) {
            $this->tls = $tls;
            $this->user = $user;
            $this->password = $password;
        }
        if ($tls !== $this->tls) {
            throw self::bad('mixes disqo:// and disqos://: give the scheme once, before the first node');
        }
        if (!in_array($user, ['', $this->user], true) || !in_array($password, ['', $this->password], true)) {
            throw self::bad('has different logins: give the login once, before the first node, and ' . self::ENCODE);
        }
        if (trim($path, '/') !== '') {
            throw self::bad('has a path: remove it, and ' . self::ENCODE);
        }
        $this->nodes[] = self::address($place);
        $this->readQuery($query);
    }

    private function readQuery(#[SensitiveParameter] string $query): void
    {
        foreach (array_diff(explode('&', strtr($query, '+', ' ')), ['']) as $pair) {
            if (!str_contains($pair, '=')) {
                throw self::bad('has an option without a value: write name=value, and ' . self::ENCODE);
            }
            [$name, $value] = array_map(self::decoded(...), explode('=', $pair, 2));
            if ($value !== '' && ($this->query[$name] ??= $value) !== $value) {
                throw self::bad('gives an option two different values: remove one');
            }
        }
    }

    private static function address(#[SensitiveParameter] string $place): string
    {
        $isValid = preg_match(self::PLACE, $place, $parts, PREG_UNMATCHED_AS_NULL)
            && ($parts[2] === null || filter_var(strtok($parts[2], '%'), FILTER_VALIDATE_IP, FILTER_FLAG_IPV6));
        $port = ($parts[3] ?? '') === '' ? self::USUAL_PORT : (int) $parts[3];
        if (!$isValid || $port < 1 || $port > 65535) {
            throw self::bad('has a node that is not host:port: put an IPv6 address in brackets, and ' . self::ENCODE);
        }
        return "$parts[1]:$port";
    }

    private static function decoded(#[SensitiveParameter] string $text): string
    {
        if (preg_match('~%(?![0-9A-Fa-f]{2})~', $text)) {
            throw self::bad('has a % without two hexadecimal digits: write %25 for a percent sign');
        }
        return rawurldecode($text);
    }

    private function flag(string $name): ?bool
    {
        return match ($this->query[$name] ?? null) {
            null => null,
            'true' => true,
            'false' => false,
            default => throw self::bad("has a wrong value for $name: write $name=true or $name=false"),
        };
    }

    /**
     * Returns the SSL context options. A file that cannot be read would otherwise look like a node that is down.
     *
     * @param ?array<string, mixed> $given beside the URL
     * @return ?array<string, mixed>
     */
    private function context(?array $given): ?array
    {
        $file = $this->query['ssl_ca_certs'] ?? null;
        if (!$this->tls && $given === null) {
            return $file === null ? null : throw self::bad('has ssl_ca_certs, which needs TLS: use disqos://');
        }
        $context = self::given($given ?? []);
        if ($file === null || isset($context['cafile'])) {
            return $context;
        }
        if (!is_file($file) || !is_readable($file) || !str_contains(file_get_contents($file), 'CERTIFICATE-----')) {
            throw self::bad("has an ssl_ca_certs that is not a readable PEM file: $file");
        }
        return $context + ['cafile' => $file];
    }

    /**
     * @param array<string, mixed> $options
     * @return array<string, mixed>
     */
    private static function given(array $options): array
    {
        return array_filter($options, fn (mixed $value): bool => $value !== null && $value !== '');
    }

    private static function bad(string $problem): InvalidArgumentException
    {
        return new InvalidArgumentException("disqo: the broker's URL $problem");
    }
}
