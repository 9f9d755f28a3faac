// This file has the warning about nodes whose health is not ok.

import { attr, h, keyed, text } from './dom.js'
import { live, nodeName } from './live.js'

// healthOf returns what is wrong with a node. It is undefined if the node is healthy or does not answer.
export const healthOf = (node) => live.node.health?.[node.id]

// problems returns each reason once, with the nodes that give it.
function problems() {
  const byReason = new Map()
  for (const node of [live.node, ...live.node.peers].filter(healthOf)) {
    const health = healthOf(node)
    if (!byReason.has(health.reason)) byReason.set(health.reason, { ...health, nodes: [] })
    byReason.get(health.reason).nodes.push(nodeName(node.id))
  }
  return [...byReason.values()]
}

function makeItem() {
  const [name, words] = [h('code'), h('span')]
  return { el: h('li', null, name, words), name, words }
}

function updateItem(r, problem) {
  text(r.name, problem.name)
  text(r.words, ` at ${problem.nodes.join(', ')}: ${problem.reason}.`)
}

// healthWarning returns the warning, which is hidden while all nodes are healthy.
export function healthWarning() {
  const [title, items] = [h('b'), h('ul')]
  const el = h('div', { id: 'health', hidden: true }, h('div', null, title, items))

  function update() {
    const all = problems()
    const sick = all.some((problem) => problem.sick)
    el.hidden = all.length === 0
    attr(el, 'class', sick ? 'problem' : 'problem warn')
    text(title, sick ? 'Some nodes cannot work.' : 'The cluster may not withstand the next fault.')
    keyed(items, all, (problem) => problem.reason, makeItem, updateItem)
  }

  return { el, update }
}
