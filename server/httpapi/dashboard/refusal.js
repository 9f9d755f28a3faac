// This file has the warning about refused jobs, and says how full a node is.

import { attr, h, keyed, text } from './dom.js'
import { bytes, plural } from './format.js'
import { live, nodeName, totals } from './live.js'

const listedMax = 3
const listedShare = 0.01 // of a node's memory; a smaller queue has not filled it

const causes = {
  memory: ['memory full', 'This node refuses new jobs: its memory is full.'],
  'large-queues': ['refuses large queues', 'This node refuses new jobs for the largest queues: its memory is nearly full. Small queues still accept jobs.'],
  peers: ['other nodes full', 'This node refuses new jobs: too few other nodes have room for the copies.'],
  leader: ['leader full', 'This node refuses new jobs for lists, sorted sets, tubes and ORDERED queues: the memory of the leader is full.'],
  disk: ['disk full', 'This node refuses new jobs: the disk of its append-only file is full.'],
}

// fullness returns 1 or more for a node that has reached the point where refusals begin, and 0 if it has no limit.
export const fullness = ({ admission }) => (admission.limitBytes > 0 ? admission.usedBytes / admission.limitBytes : 0)

// refusalLabel says in a few words why a node refuses jobs. It is undefined if the node accepts them.
export const refusalLabel = (node) => causes[node.admission.refuses]?.[0]

function headline(fullPeers) {
  const { admission, peers } = live.node
  const allFull = admission.refuses === 'memory' && peers.length > 0 && peers.every((p) => p.admission.refuses === 'memory')
  if (allFull) return 'The cluster refuses new jobs: the memory of all nodes is full.'
  return causes[admission.refuses]?.[1] ?? `Memory is short at ${fullPeers.map((p) => nodeName(p.id)).join(', ')}, so new jobs may be refused there.`
}

// largest returns the queues with the most bytes. The events have only those that the user may see.
function largest(refusing) {
  const least = listedShare * Math.min(...refusing.map((n) => n.admission.usedBytes))
  const all = [...live.queues.values()].map((q) => ({ ...totals(q), key: q.key, name: q.name }))
  return all.filter((q) => q.memoryBytes > least).sort((a, b) => b.memoryBytes - a.memoryBytes).slice(0, listedMax)
}

function makeItem(q) {
  const words = h('span')
  return { el: h('li', null, h('a', { href: `#/queue/${q.key}` }, q.name), words), words }
}

function describe(q) {
  const states = [[q.queued, 'queued'], [q.active, 'leased'], [q.retrying, 'retrying'], [q.scheduled, 'delayed'], [q.dead, 'dead']]
  const jobs = states.filter(([n]) => n > 0).map(([n, state]) => plural(n, `${state} job`))
  return `: ${[bytes(q.memoryBytes), ...jobs].join(', ')}`
}

// refusalWarning returns the warning, which is hidden while all nodes accept jobs.
export function refusalWarning() {
  const [title, lead, items, advice] = [h('b'), h('p'), h('ul'), h('p')]
  const el = h('div', { id: 'refusal', hidden: true }, h('div', null, title, lead, items, advice))

  function update() {
    const { node } = live
    const refusing = [node, ...node.peers].filter(refusalLabel)
    el.hidden = refusing.length === 0
    if (el.hidden) return
    const queues = largest(refusing)
    const remedy = node.admission.refuses === 'disk' ? 'free disk space (never in appendonlydir)' : 'raise the limit of each node with CONFIG SET maxmemory'
    attr(el, 'class', refusalLabel(node) ? 'problem' : 'problem warn')
    text(title, headline(refusing))
    const heading = node.cluster ? 'Largest queues, with their copies on all nodes:' : 'Largest queues:'
    text(lead, queues.length > 0 ? heading : 'None of the queues that you can see is large. INFO memory says what else uses the memory.')
    keyed(items, queues, (q) => q.key, makeItem, (r, q) => text(r.words, describe(q)))
    text(advice, `Workers can still fetch and finish jobs. To make room, start more workers, delete jobs that you do not need, or ${remedy}.`)
  }

  return { el, update }
}
