import { attr, badge, button, fill, h, keyed, row, say, table, text } from './dom.js'
import { bytes, client, count, latency, rate, searchLink, shortNode, span, time } from './format.js'
import { charts, meter, spark } from './chart.js'
import { driftWarning } from './drift.js'
import { expiryWarning } from './expired.js'
import { failingQueues, failingSince } from './failing.js'
import { healthOf, healthWarning } from './health.js'
import { idleWorkers } from './idle.js'
import { live, now, series, totals } from './live.js'
import { isSilent } from './membership.js'
import { obstacleName } from './options.js'
import { fullness, refusalLabel, refusalWarning } from './refusal.js'
import { colourOf, figureText, figures, queueTiles } from './tiles.js'
import { unknownTasks } from './unknown.js'

const page = 100 // how many rows "Show more" adds

// idle reports whether no job left the queue in the last three samples.
const idle = (key) => series(key, 'out').slice(-3).every((n) => n === 0)

// pauses returns what a pause does: refuse new jobs, or hold queued jobs back.
export const pauses = (pause) => ({ refuses: pause === 'in' || pause === 'all', holds: pause === 'out' || pause === 'all' })

// hasNoConsumers reports whether nobody in the cluster seems to take jobs from the queue. Active jobs show that consumers are
// busy. The members of a sorted set may be meant to wait.
function hasNoConsumers(q) {
  const all = totals(q)
  const bindings = q.key.includes('_kombu.binding.') // those of Celery are jobs that stay queued
  return q.listed !== false && !bindings && !q.sorted && all.queued > 0 && all.consumers === 0 && all.out === 0 && all.active === 0 && idle(q.key)
}

// failingBadge says since when most deliveries of a queue fail.
function failingBadge(since) {
  const el = badge(`failing for ${span(Math.max(1000, now() - since), 1)}`, 'bad')
  attr(el, 'title', `Most deliveries fail, since ${time(since)}`)
  return el
}

// badgesOf returns the badges of a queue. Why it waits comes from the totals, so it is the same at every node. A pause of this node is
// named even if it holds no job back.
function badgesOf(q) {
  const { refuses, holds } = pauses(q.pause)
  const paused = holds || q.waitsFor === 'pause'
  const limited = q.waitsFor && q.waitsFor !== 'pause' && badge(obstacleName(q.waitsFor), q.waitsFor === 'breaker' ? 'bad' : 'busy')
  const unserved = !paused && !limited && hasNoConsumers(q) && badge('backlog, no worker', 'bad')
  // Without queued jobs, the pause that holds jobs back is one of the input.
  const holdsDueJobs = q.waitsFor === 'pause' && (q.pause === 'in' || totals(q).queued === 0)
  const pause = paused && badge(holdsDueJobs ? 'paused: due jobs wait' : 'paused', 'warn')
  return [q.sorted && badge('sorted set'), failingSince(q) && failingBadge(q.failingSince), pause, refuses && badge('refuses new jobs', 'warn'), limited, unserved].filter(Boolean)
}

// updateBadges replaces the badges of a queue if they have changed.
export function updateBadges(el, q) {
  const list = badgesOf(q)
  if (el.textContent !== list.map((b) => b.textContent).join('')) fill(el, list)
}

// age returns how old the oldest queued job is, in milliseconds.
const age = ({ oldest }) => (oldest === 0 ? 0 : Math.max(0, now() - oldest))

// jobsHere says how many jobs this node has, of a queue or in all. It is for clusters, where a node counts the copies that it keeps for
// others as active.
export const jobsHere = (jobs) => `This node stores ${count(jobs.queued)} queued, ${count(jobs.delayed)} delayed and ${count(jobs.dead)} dead jobs, and ${count(jobs.active)} that are leased or are spare copies.`

// partialTotals returns a warning if the totals lack some nodes or queues, and otherwise ''.
export function partialTotals() {
  if (live.node.cluster?.incomplete) return 'Incomplete: the totals do not cover all queues.'
  const [counted, known] = [live.node.cluster?.nodes ?? 1, live.node.peers.length + 1]
  if (counted < known) return `Incomplete: the totals are those of ${count(counted)} of ${count(known)} nodes.`
  return ''
}

const figureColumn = (name) => ({ name, label: figures[name][0], title: figures[name][1], num: true, sort: true })
const queueColumns = [
  { name: 'name', label: 'Queue', sort: true, class: 'first' }, ...Object.keys(figures).map(figureColumn), { name: 'spark', label: '15 min', class: 'spark' },
]

const nodeColumns = [
  { name: 'id', label: 'Node', class: 'first' },
  { name: 'address', label: 'Address' },
  { name: 'zone', label: 'Zone' },
  { name: 'state', label: 'State' },
  { name: 'memory', label: 'Memory', title: 'Measured against the point where the node begins to refuse new jobs' },
  { name: 'rtt', label: 'Round trip', num: true },
  { name: 'unsent', label: 'Unsent bytes', title: 'What this node has yet to send to that one', num: true },
]
const zoneColumn = nodeColumns.findIndex((c) => c.name === 'zone')

function queueRow(q) {
  const { el, cells } = row(queueColumns)
  const link = h('a', { href: `#/queue/${q.key}` }, q.name)
  const badges = h('span', { class: 'badges' })
  cells.name.append(link, badges)
  const line = spark()
  cells.spark.append(line.el)
  return { el, cells, badges, line }
}

function updateQueue(r, q) {
  updateBadges(r.badges, q)
  const all = totals(q)
  for (const name of Object.keys(figures)) {
    text(r.cells[name], figureText(name, all, 1))
    attr(r.cells[name], 'class', `num ${colourOf(name, all[name]) || ''}`)
  }
  r.line.update(q.key)
}

// memoryMeter returns a bar that changes its colour when the alert DisqoMemoryNearlyFull applies.
const memoryMeter = () => meter('memory used', 0.8)

function memoryText({ admission, memoryUsedBytes, memoryMaxBytes }) {
  if (memoryMaxBytes === 0) return `${bytes(memoryUsedBytes)}, no bound`
  return `${bytes(admission.usedBytes)} of ${bytes(admission.limitBytes)} (maxmemory ${bytes(memoryMaxBytes)})`
}

function stateBadge(n) {
  const health = healthOf(n)
  if (health?.sick) return badge(health.name, 'bad')
  if (n.state !== 'up' && n.state !== 'ready') return badge(n.state, n.state === 'failed' ? 'bad' : 'warn')
  if (refusalLabel(n)) return badge(refusalLabel(n), 'bad')
  return health ? badge(health.name, 'warn') : badge(n.state, 'good')
}

function nodes() {
  const t = table('Nodes', nodeColumns)
  const make = () => {
    const r = row(nodeColumns)
    const used = memoryMeter()
    const words = h('span')
    r.cells.memory.append(used.el, words)
    return { ...r, used, words }
  }
  const update = (r, n) => {
    const roles = [n.self && 'this node', n.id === live.node.leader && live.node.peers.length > 0 && 'leader'].filter(Boolean)
    text(r.cells.id, shortNode(n.id) + (roles.length > 0 ? ` (${roles.join(', ')})` : ''))
    attr(r.cells.id, 'title', n.id)
    text(r.cells.address, client(n.address))
    text(r.cells.zone, n.zone || 'none')
    const state = stateBadge(n)
    if (r.cells.state.textContent !== state.textContent) fill(r.cells.state, state)
    const known = n.self || n.memoryUsedBytes > 0 || n.memoryMaxBytes > 0
    r.used.el.hidden = !known || n.memoryMaxBytes === 0
    r.used.update(fullness(n))
    text(r.words, known ? memoryText(n) : 'unknown')
    text(r.cells.rtt, n.self || isSilent(n) ? '–' : latency(n.roundTripSeconds))
    text(r.cells.unsent, n.self || isSilent(n) ? '–' : bytes(n.outboxBytes))
  }
  return {
    el: t.el,
    update() {
      const self = { ...live.node, self: true, state: live.node.notReady?.startsWith('not ready: ') ? live.node.notReady.replace('not ready: ', '') : 'ready' }
      const all = [self, ...live.node.peers]
      keyed(t.body, all, (n) => n.id, make, update)
      const zoned = all.some((n) => n.zone)
      for (const tr of t.el.rows) tr.cells[zoneColumn].hidden = !zoned
    },
  }
}

const stateLink = (state) => searchLink({ state })

// kept stays while the user visits other pages. Until the user sorts, failing queues come first.
const kept = { sort: 'queued', down: true, failingFirst: true, filter: '' }

export function overview(_, leaving) {
  const clusterTitle = h('h2')
  const clusterFigures = queueTiles(stateLink)
  const ownFigures = queueTiles(stateLink, [['clients', 'Clients'], ['memory', 'Memory']])
  const countIdle = idleWorkers(leaving)
  const failing = failingQueues()
  const unknown = unknownTasks(leaving)
  const partial = h('p', { class: 'problem warn', hidden: true })
  const health = healthWarning()
  const refusal = refusalWarning()
  const drift = driftWarning()
  const expired = expiryWarning()
  const clusterSection = h('section', { class: 'top-most' }, clusterTitle, clusterFigures.el)
  const here = h('p', { class: 'muted' })
  const memory = memoryMeter()
  const graphs = charts('', leaving)
  const identity = h('p', { class: 'muted' })
  const cluster = nodes()
  const copied = h('span')
  const lostCopies = h('p', { class: 'muted' }, badge('jobs have too few copies', 'warn'), ' ', copied)
  let shown = page
  const filter = h('input', { id: 'filter', type: 'search', placeholder: 'Filter', value: kept.filter, autocomplete: 'off', on: { input: () => {
    kept.filter = filter.value
    update()
  } } })
  const queues = table('Queues', queueColumns, (name) => {
    kept.down = kept.sort === name ? !kept.down : name !== 'name'
    kept.sort = name
    kept.failingFirst = false
    update()
  })
  const total = h('span', { class: 'muted' })
  const rest = h('p', { class: 'muted' })
  const more = button('Show more', () => {
    shown += page
    update()
  })
  const empty = h('p', { class: 'empty' })

  function list() {
    const wanted = kept.filter.toLowerCase()
    const found = [...live.queues.values()].filter((q) => q.name.toLowerCase().includes(wanted))
    const value = { name: (q) => q.name, oldest: (q) => age(totals(q)) }[kept.sort] ?? ((q) => totals(q)[kept.sort])
    const fails = (q) => Number(kept.failingFirst && failingSince(q) > 0)
    found.sort((a, b) => {
      const [x, y] = [value(a), value(b)]
      const order = x < y ? -1 : x > y ? 1 : 0
      return fails(b) - fails(a) || (kept.down ? -order : order) || (a.name < b.name ? -1 : 1)
    })
    return found
  }

  function update() {
    const node = live.node
    const { jobs } = node
    const all = totals({ ...node, ...jobs, oldest: 0, consumers: node.blocked })
    ownFigures.update(all)
    ownFigures.set('clients', count(node.clients))
    ownFigures.set('memory', bytes(node.memoryUsedBytes), memory.el)
    memory.el.hidden = node.memoryMaxBytes === 0
    memory.update(fullness(node))
    clusterSection.hidden = here.hidden = !node.cluster
    ownFigures.el.hidden = !clusterSection.hidden
    text(here, `${jobsHere(jobs)} It has ${rate(node.in)} in /s and ${rate(node.out)} out /s. Of its ${count(node.clients)} clients, ${count(node.blocked)} wait for a job.`)
    clusterFigures.update({ ...all, consumers: node.cluster ? countIdle(all.consumers) : all.consumers })
    say(partial, partialTotals())
    health.update()
    refusal.update()
    drift.update()
    expired.update()
    failing.update()
    unknown.update(all.delayed)
    const [taking, known] = [node.cluster?.nodes ?? 1, node.peers.length + 1]
    text(clusterTitle, taking === known ? `All ${count(known)} nodes` : `${count(taking)} of ${count(known)} nodes`)
    graphs.update(all)
    text(identity, `This node: ${shortNode(node.id)} · ${location.host} · version ${node.version} · up ${span(node.uptimeSeconds * 1000)}`)
    cluster.update()
    lostCopies.hidden = node.jobsWithTooFewCopies === 0
    text(copied, `Counted by this node: ${count(node.jobsWithTooFewCopies)}. Copied again since it started: ${count(node.jobsCopiedAgain)}.`)
    const found = list()
    queues.sorted(kept.sort, kept.down)
    keyed(queues.body, found.slice(0, shown), (q) => q.key, queueRow, updateQueue)
    const queueCount = Math.max(node.cluster?.queues ?? 0, node.queueCount, live.queues.size)
    text(total, count(queueCount))
    more.hidden = found.length <= shown
    const unlisted = queueCount - live.queues.size
    rest.hidden = unlisted <= 0
    text(rest, `${count(live.queues.size)} queues are listed, chosen by their need for attention; ${count(unlisted)} more are not: search for their exact names, above.`)
    empty.hidden = found.length > 0
    text(empty, live.queues.size > 0 ? 'No queue has such a name.' : 'There is no queue. The first job, or the first worker that waits, makes one.')
  }

  const el = h('div', { class: 'overview' },
    h('h1', { class: 'hidden' }, 'Overview'),
    health.el, refusal.el, partial, drift.el, failing.el, unknown.el, expired.el, clusterSection, ownFigures.el, graphs.el,
    h('section', { id: 'queue-list' },
      h('div', { class: 'head' }, h('h2', null, 'Queues ', total), h('label', { class: 'hidden', for: 'filter' }, 'Filter queues'), filter),
      rest, h('div', { class: 'card' }, queues.el, empty), more),
    h('section', { id: 'nodes' }, h('h2', null, 'Nodes'), lostCopies, h('div', { class: 'card' }, cluster.el), here, identity))
  return { el, title: 'Overview', update }
}
