<?php

/** Prints what the package exports, one fact on each line. */

declare(strict_types=1);

require __DIR__ . '/../autoload.php';
require 'Dotenv/autoload.php';
require 'Illuminate/Queue/autoload.php';

function note(string $key, string $value): void
{
    echo "$key -> $value\n";
}

function signature(string $name, ReflectionMethod $method): void
{
    $kind = $method->isStatic() ? 'static function' : 'function';
    note($name, "$kind, requires {$method->getNumberOfRequiredParameters()}, returns " . ($method->getReturnType() ?? '-'));
    foreach ($method->getParameters() as $i => $p) {
        $default = $p->isDefaultValueAvailable() ? ' = ' . json_encode($p->getDefaultValue()) : '';
        $isNamed = $p->isOptional() && $i > 0; // the manual passes options by name
        note("$name \$$p->name", ($isNamed ? '' : "position $i, ") . ($p->getType() ?? '-') . ($p->isVariadic() ? ' ...' : '') . $default);
    }
}

function members(ReflectionClass $class): void
{
    $name = $class->name;
    note($name, 'class');
    foreach ([...class_parents($name), ...class_implements($name)] as $base) {
        if (!str_starts_with($base, 'Illuminate') || str_starts_with($base, 'Illuminate\\Contracts')) {
            note("$name is a $base", 'yes');
        }
    }
    $own = fn (array $members): array => array_filter($members, fn ($m): bool => str_starts_with($m->class, 'Disqo') && $m->isPublic());
    foreach ($own($class->getReflectionConstants()) as $constant) {
        note("$name::$constant->name", 'constant');
    }
    foreach ($own($class->getProperties()) as $property) {
        note("$name::\$$property->name", (string) ($property->getType() ?? '-'));
    }
    foreach ($own($class->getMethods()) as $method) {
        signature("$name::$method->name()", $method);
    }
}

$sources = getenv('PHP_SOURCES');
foreach (glob("$sources/{,*/}[A-Z]*.php", GLOB_BRACE) as $file) {
    $class = new ReflectionClass('Disqo' . strtr(substr($file, strlen($sources), -strlen('.php')), '/', '\\'));
    if (!str_contains((string) $class->getDocComment(), '@internal')) {
        members($class);
    }
}
foreach (array_keys(require "$sources/Laravel/config.php") as $setting) {
    note("Laravel setting $setting", 'yes');
}
