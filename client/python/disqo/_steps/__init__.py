"""Durable steps. Read journal.py first; docs/reference/steps.md has the rules that all languages share."""
