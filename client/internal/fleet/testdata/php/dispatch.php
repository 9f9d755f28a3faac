<?php

declare(strict_types=1);

use Illuminate\Container\Container;

/** Stands in for the function of the full framework, which chains call. */
function dispatch(object $job): mixed
{
    return Container::getInstance()->make('queue')->push($job, '', $job->queue);
}
