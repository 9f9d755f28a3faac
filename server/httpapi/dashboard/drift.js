// This file has the warning about directives that differ between the nodes.

import { h, keyed, text } from './dom.js'
import { client, count, shortNode } from './format.js'
import { live } from './live.js'

const namedMax = 5

// nodeNames names the first few of some peers.
function nodeNames(peers) {
  const named = peers.slice(0, namedMax).map((p) => `${shortNode(p.id)} (${client(p.address)})`).join(', ')
  return peers.length > namedMax ? `${named} and ${count(peers.length - namedMax)} more` : named
}

function makeItem(directive) {
  const words = h('span')
  return { el: h('li', null, h('code', null, directive), words), words }
}

// driftWarning returns the warning, which is hidden while the nodes agree.
export function driftWarning() {
  const items = h('ul')
  const el = h('div', { id: 'drift', class: 'problem warn', hidden: true },
    h('div', null, h('b', null, 'The configuration differs between the nodes.'), items,
      h('p', null, 'Set the same values on all nodes. The log shows those that are not secret.')))

  function update() {
    const { peers, configDiffers = {} } = live.node
    const directives = Object.keys(configDiffers)
    el.hidden = directives.length === 0
    keyed(items, directives, (d) => d, makeItem,
      (r, d) => text(r.words, `: this node differs from ${nodeNames(peers.filter((p) => configDiffers[d].includes(p.id)))}`))
  }

  return { el, update }
}
