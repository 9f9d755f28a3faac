<?php

/** What a program may use. Anything else is marked as internal, and may change in any release. */

declare(strict_types=1);

use Disqo\Client;
use Disqo\Tests\Check;

return [
    'only the documented classes are public' => function (): void {
        $sources = dirname((new ReflectionClass(Client::class))->getFileName());
        $public = [];
        foreach (new RecursiveIteratorIterator(new RecursiveDirectoryIterator($sources)) as $file) {
            if (preg_match('/^[A-Z]\w*\.php$/', $file->getFilename()) === 1) {
                $name = strtr(substr($file->getPathname(), strlen("$sources/"), -strlen('.php')), '/', '\\');
                $comment = (string) (new ReflectionClass("Disqo\\$name"))->getDocComment();
                $public = str_contains($comment, '@internal') ? $public : [...$public, $name];
            }
        }
        sort($public);
        Check::same([
            'Bury', 'Client', 'DisqoException', 'Fail', 'Job', 'Laravel\DisqoJob', 'Laravel\DisqoQueue',
            'Laravel\DisqoServiceProvider', 'Laravel\Key', 'Laravel\OnGroup', 'Laravel\WithKey', 'Outcome', 'Postpone',
            'Refused', 'Retry', 'Stopped', 'Unanswered', 'Unreachable', 'Worker',
        ], $public);
    },
];
