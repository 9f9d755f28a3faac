<?php

declare(strict_types=1);

namespace Disqo;

/** The broker has answered with an error. */
final class Refused extends DisqoException
{
    /** The first word of the error, for example MAXLEN, PAUSED, OOM or NOREPL: see docs/reference/errors.md. */
    public function class(): string
    {
        return explode(' ', $this->getMessage(), 2)[0];
    }

    /**
     * Whether the cause is the state of a node, so that the same command may work later or at another node.
     *
     * @internal
     */
    public function isTransient(): bool
    {
        return in_array(Remedy::for($this), [Remedy::OtherNode, Remedy::RepeatHere, Remedy::NodeWithRoom]);
    }

    /**
     * Whether the node closes the connection. It runs no later command on it.
     *
     * @internal
     */
    public function endsConnection(): bool
    {
        return preg_match('/^(LEAVING This node is stopping|ERR max number of clients)/', $this->getMessage()) === 1;
    }

    /** Whether the command may have been executed all the same, as after NOREPL or the failure of the leader. */
    public function mayHaveRun(): bool
    {
        return Remedy::for($this) === Remedy::RepeatWithKey;
    }
}
