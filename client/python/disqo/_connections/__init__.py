"""How a client reaches the nodes of a cluster. Read node.py first, and then nodes.py."""
