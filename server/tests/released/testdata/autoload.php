<?php

/** Loads the classes of the package in PHP_SOURCES, as Composer would. */

declare(strict_types=1);

spl_autoload_register(function (string $class): void {
    if (str_starts_with($class, 'Disqo\\')) {
        require getenv('PHP_SOURCES') . '/' . strtr(substr($class, strlen('Disqo\\')), '\\', '/') . '.php';
    }
});
