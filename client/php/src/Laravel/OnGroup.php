<?php

declare(strict_types=1);

namespace Disqo\Laravel;

/** Gives a job onGroup() if Laravel's trait Queueable does not have it yet. Remove it when that does. */
trait OnGroup
{
    /** @var mixed the group of the job: see Groups */
    public $messageGroup;

    public function onGroup(mixed $group): static
    {
        $this->messageGroup = $group;
        return $this;
    }
}
