"""A module that a worker cannot import."""

raise RuntimeError("half a deploy")
