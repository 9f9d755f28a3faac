<?php

/** Loads the package, its test classes and the packages of Debian that they use. */

declare(strict_types=1);

error_reporting(E_ALL);

require dirname(__DIR__) . '/vendor/autoload.php'; // made by Composer

spl_autoload_register(function (string $class): void {
    $name = explode('\\', $class);
    if (array_slice($name, 0, 2) === ['Disqo', 'Tests']) {
        require __DIR__ . "/$name[2].php";
    }
});

$packages = ['Psr/Log', 'Dotenv', 'Illuminate/Queue', 'Illuminate/Events', 'Illuminate/Bus', 'Illuminate/Config'];
foreach ($packages as $package) {
    require_once "$package/autoload.php";
}
