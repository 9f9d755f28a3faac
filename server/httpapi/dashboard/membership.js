// This file has the warning about nodes that are missing from the cluster.

import { healthOf } from './health.js'
import { live, nodeName } from './live.js'

// isSilent reports whether a peer does not answer, for however long.
export const isSilent = (peer) => peer.state !== 'up' && peer.state !== 'leaving'

// membershipWarning returns the text that all pages show, or ''.
export function membershipWarning() {
  const health = healthOf(live.node)
  if (health?.sick) return `This node cannot work (${health.name}). The overview says why.`
  if (live.node.unjoined) return 'This node has “join”, but has found no peer, so it works as a separate broker. Check join, cluster-secret and the log.'
  const names = live.node.peers.filter(isSilent).map((peer) => nodeName(peer.id))
  if (names.length === 0) return ''
  const subject = names.length === 1 ? `Node ${names[0]} is` : `Nodes ${names.join(', ')} are`
  return `${subject} silent. Totals and lists may be incomplete or out of date.`
}
