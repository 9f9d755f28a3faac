<?php

/** Loads the checkout's package and the drivers' classes. Returns the settings of the scenario. */

declare(strict_types=1);

ini_set('display_errors', 'stderr');

spl_autoload_register(function (string $class): void {
    [$root, $name] = explode('\\', $class, 2) + [1 => ''];
    $folder = ['Disqo' => __DIR__ . '/../../../../php/src', 'Fleet' => __DIR__][$root] ?? null;
    if ($folder !== null) {
        require "$folder/" . strtr($name, '\\', '/') . '.php';
    }
});

$settings = json_decode(getenv('FLEET'), true);
$settings['client'] = [
    'nodes' => $settings['nodes'],
    'user' => $settings['user'],
    'password' => $settings['password'] ?: null,
    'tls' => $settings['ca'] === '' ? null : ['cafile' => $settings['ca']],
    'discover' => $settings['discover'],
    'spread' => $settings['spread'],
];
return $settings;
