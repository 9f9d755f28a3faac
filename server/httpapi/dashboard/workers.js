import { incomplete } from './api.js'
import { badge, button, h, keyed, refill, row, say, table, text } from './dom.js'
import { count, jobLink, key, plural, queueKey, shortJob, span } from './format.js'
import { listing } from './lists.js'
import { nodeName, now } from './live.js'
import { loadSummary } from './summary.js'

const page = 100 // how many rows "Show more" adds
const jobsShown = 5 // of each worker
const summaryAfter = 2000 // milliseconds; the body of a shorter job is not worth a request
const connectionsShown = 50 // of each worker

const columns = [
  { name: 'name', label: 'Worker', class: 'first' }, { name: 'connections', label: 'Connections', class: 'connections' }, { name: 'queues', label: 'Queues', class: 'name' },
  { name: 'state', label: 'State' }, { name: 'connected', label: 'Connected', num: true }, { name: 'jobs', label: 'Working on', class: 'body' },
]

const hostOf = (addr) => addr.replace(/:\d+$/, '')

// processesOf folds connections with the same name and host into one worker. Disqo's packages put the process ID into the name.
function processesOf(connections) {
  return [...Map.groupBy(connections, (c) => JSON.stringify([c.name ?? '', hostOf(c.addr)]))].map(([id, own]) => ({
    id,
    name: own[0].name ?? '',
    host: hostOf(own[0].addr),
    connections: own.sort((a, b) => a.connectedAt - b.connectedAt || a.id - b.id),
    queues: new Map(own.flatMap((c) => c.queues.map((name, i) => [c.queueKeys?.[i] || key(name), name])).sort()),
    jobs: own.flatMap((c) => c.jobs),
    jobCount: own.reduce((n, c) => n + c.jobCount, 0),
    waiting: own.some((c) => c.waiting),
  }))
}

// stateOf returns the state of a worker or of a connection.
const stateOf = (w) => (w.jobCount > 0 ? 'working' : w.waiting ? 'waits for a job' : 'not asking')

const queueLink = (k, name) => h('a', { href: `#/queue/${k}` }, name)

function makeJob(job) {
  const [took, summary] = [h('span'), h('div')]
  const link = h('a', { href: jobLink(job.id), title: job.id, class: 'mono' }, shortJob(job.id))
  return { el: h('li', null, link, h('span', { class: 'muted' }, ' from ', queueLink(queueKey(job), job.queue), ' for ', took), summary), took, summary }
}

function updateJob(r, job) {
  text(r.took, span(now() - job.since))
  if (r.asked || now() - job.since < summaryAfter) return
  r.asked = true
  loadSummary(r.summary, job.id)
}

function makeRow() {
  const r = row(columns)
  r.name = r.cells.name.appendChild(h('span', { class: 'clip' }))
  r.host = r.cells.name.appendChild(h('small', { class: 'mono' }))
  r.count = h('summary', { class: 'browse' })
  r.connections = h('ul', { class: 'held' })
  r.cells.connections.append(h('details', null, r.count, r.connections))
  r.queues = r.cells.queues.appendChild(h('span', { class: 'clip' }))
  r.jobs = r.cells.jobs.appendChild(h('ul', { class: 'held' }))
  r.rest = r.cells.jobs.appendChild(h('small'))
  return r
}

function updateRow(r, w) {
  text(r.name, w.name || '(no name)')
  text(r.host, w.host)
  text(r.count, plural(w.connections.length, 'connection'))
  const lines = w.connections.slice(0, connectionsShown).map((c) => `${c.addr} at ${nodeName(c.node)}: ${stateOf(c)}`)
  if (w.connections.length > lines.length) lines.push(`and ${count(w.connections.length - lines.length)} more`)
  refill(r.connections, lines.join(), () => lines.map((line) => h('li', { class: 'muted' }, line)))
  refill(r.queues, [...w.queues.keys()].join(), () => [...w.queues].map(([k, name], i) => [i > 0 && ', ', queueLink(k, name)]))
  const state = stateOf(w)
  refill(r.cells.state, state, () => badge(state, w.jobCount > 0 ? 'busy' : w.waiting ? 'good' : ''))
  text(r.cells.connected, span(now() - w.connections[0].connectedAt, 1))
  const jobs = w.jobs.toSorted((a, b) => a.since - b.since).slice(0, jobsShown)
  keyed(r.jobs, jobs, (job) => job.id, makeJob, updateJob)
  say(r.rest, w.jobCount > jobs.length ? `and ${count(w.jobCount - jobs.length)} more` : w.jobCount === 0 ? '–' : '')
}

export function workers() {
  const t = table('Workers', columns)
  const empty = h('p', { class: 'empty' })
  const total = h('p', { class: 'muted' })
  const warning = h('p', { class: 'problem warn', role: 'status', hidden: true })
  const filter = h('input', { id: 'filter', type: 'search', placeholder: 'Filter', 'aria-label': 'Filter by name, address, node or queue', autocomplete: 'off', on: { input: draw } })
  let list = []
  let shown = page
  const more = button('Show more', () => {
    shown += page
    draw()
  }, 'browse')

  function draw() {
    const wanted = filter.value.trim().toLowerCase()
    const found = list.filter((w) => [w.name, ...w.connections.flatMap((c) => [c.addr, nodeName(c.node)]), ...w.queues.values()].some((s) => s.toLowerCase().includes(wanted)))
    keyed(t.body, found.slice(0, shown), (w) => w.id, makeRow, updateRow)
    t.el.hidden = found.length === 0
    more.hidden = found.length <= shown
    say(empty, found.length > 0 ? '' : list.length > 0 ? 'No worker matches the filter.' : 'No worker is connected. A connection counts as one once it has asked for a job.')
    const sum = (of) => found.reduce((n, w) => n + of(w), 0)
    say(total, found.length > 0 ? `${plural(found.length, 'worker')} with ${plural(sum((w) => w.connections.length), 'connection')}, working on ${plural(sum((w) => w.jobCount), 'job')}.` : '')
  }

  return listing('Workers', null, '/v1/workers?cluster=true', 1500, h('div', { id: 'workers' }, warning, total, h('div', { class: 'card' }, t.el, empty), more), (answer) => {
    list = processesOf(answer.workers).sort((a, b) => a.id.localeCompare(b.id, 'en', { numeric: true }))
    say(warning, incomplete(answer.incomplete))
    draw()
  }, filter)
}
