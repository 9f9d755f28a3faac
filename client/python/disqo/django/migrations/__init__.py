"""The migrations of the app disqo."""
