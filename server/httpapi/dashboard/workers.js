import { incomplete } from './api.js'
import { attr, badge, button, h, keyed, refill, row, say, table, text } from './dom.js'
import { count, jobLink, key, plural, queueKey, shortJob, span } from './format.js'
import { listing } from './lists.js'
import { nodeName, now } from './live.js'
import { loadSummary } from './summary.js'

const page = 100 // how many rows "Show more" adds
const jobsShown = 5 // of each worker
const summaryAfter = 2000 // milliseconds; the body of a shorter job is not worth a request

const columns = [
  { name: 'name', label: 'Worker', class: 'first' }, { name: 'node', label: 'Node', class: 'time node' }, { name: 'queues', label: 'Queues', class: 'name' },
  { name: 'state', label: 'State' }, { name: 'connected', label: 'Connected', num: true }, { name: 'jobs', label: 'Working on', class: 'body' },
]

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
  r.addr = r.cells.name.appendChild(h('small', { class: 'mono' }))
  r.queues = r.cells.queues.appendChild(h('span', { class: 'clip' }))
  r.jobs = r.cells.jobs.appendChild(h('ul', { class: 'held' }))
  r.rest = r.cells.jobs.appendChild(h('small'))
  return r
}

function updateRow(r, w) {
  text(r.name, w.name || '(no name)')
  text(r.addr, w.addr)
  text(r.cells.node, nodeName(w.node))
  attr(r.cells.node, 'title', w.node)
  refill(r.queues, w.queues.join(), () => w.queues.map((name, i) => [i > 0 && ', ', queueLink(w.queueKeys?.[i] || key(name), name)]))
  const state = w.jobCount > 0 ? 'working' : w.waiting ? 'waiting' : 'idle'
  refill(r.cells.state, state, () => badge(state, { working: 'busy', waiting: 'good' }[state]))
  text(r.cells.connected, span(now() - w.connectedAt, 1))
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
  const id = (w) => `${w.node} ${w.id}`

  function draw() {
    const wanted = filter.value.trim().toLowerCase()
    const found = list.filter((w) => [w.name ?? '', w.addr, nodeName(w.node), ...w.queues].some((s) => s.toLowerCase().includes(wanted)))
    keyed(t.body, found.slice(0, shown), id, makeRow, updateRow)
    t.el.hidden = found.length === 0
    more.hidden = found.length <= shown
    say(empty, found.length > 0 ? '' : list.length > 0 ? 'No worker matches the filter.' : 'No worker is connected. A connection counts as one once it has asked for a job.')
    say(total, found.length > 0 ? `${plural(found.length, 'connection')}, working on ${plural(found.reduce((n, w) => n + w.jobCount, 0), 'job')}.` : '')
  }

  return listing('Workers', null, '/v1/workers?cluster=true', 1500, h('div', null, warning, total, h('div', { class: 'card' }, t.el, empty), more), (answer) => {
    list = answer.workers.sort((a, b) => (a.name ?? '').localeCompare(b.name ?? '', 'en', { numeric: true }) || id(a).localeCompare(id(b)))
    say(warning, incomplete(answer.incomplete))
    draw()
  }, filter)
}
