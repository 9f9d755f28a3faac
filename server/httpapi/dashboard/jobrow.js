// This file shows a job as a row of a table.

import { badge, cut, h, refill, row, text } from './dom.js'
import { jobLink, queueKey, shortJob, span } from './format.js'
import { now } from './live.js'
import { showSummary } from './summary.js'

// stateBadge returns the badge with the state of a job. That of a finished job is its outcome.
export function stateBadge(job) {
  const word = job.state === 'finished' ? job.outcome : job.state
  return badge(word, { dead: 'bad', failed: 'bad', done: 'good', active: 'busy', delayed: 'warn', expired: 'warn' }[word])
}

// workerName returns who has a job.
export const workerName = (worker) => (worker.name ? `${worker.name} (${worker.addr})` : worker.addr)

// dueAt returns when a delayed job is queued, or when the lease of an active one ends. readAt is when the job was read.
export const dueAt = (job) => job.readAt + (job.nextRequeueWithin ?? job.nextAwakeWithin ?? 0)

const ago = (ms) => (ms > 0 ? `${span(now() - ms, 1)} ago` : '–')

const resultMax = 200 // characters of a result in a row

const resultText = (j) => j.result && `${j.resultEncoding === 'base64' ? 'base64 ' : ''}${j.result.slice(0, resultMax)}`

// details says, by state, what a user wants to know about a job.
const details = {
  dead: (j) => j.reason || '–',
  delayed: (j) => `queued in ${span(dueAt(j) - now())}${j.reason ? `, after: ${j.reason}` : ''}`,
  active: (j) => (j.worker ? `${workerName(j.worker)} for ${span(now() - j.worker.since)}` : '–'),
  finished: (j) => (j.outcome === 'failed' ? j.reason : resultText(j)) || '–',
}

const column = (name, label, more) => ({ name, label, ...more })
const id = column('id', 'Job', { class: 'first' })
const body = column('body', 'Body', { class: 'body' })
const priority = column('priority', 'Priority', { num: true })
const tries = column('tries', 'Tries', { num: true })
const age = column('age', 'Age', { num: true })
const detail = (label) => column('detail', label, { class: 'wide' })

// The columns of a list, by the state of its jobs. QPEEK, for "next", returns only IDs and bodies.
const columnsByState = {
  next: [id, body],
  active: [id, body, tries, age, detail('Worker')],
  delayed: [id, body, tries, age, detail('Due')],
  dead: [id, body, tries, column('died', 'Died', { num: true }), detail('Reason')],
  finished: [id, body, column('state', 'Outcome'), column('ended', 'Ended', { num: true }), detail('Result or reason')],
  any: [id, body, column('queue', 'Queue', { class: 'name' }), column('state', 'State'), age, detail('Details')],
}

export const columnsFor = (state) => columnsByState[state] ?? [id, body, priority, tries, age]

// jobRow returns the row of a job, with a checkbox. wanted is a text to mark in the body.
export function jobRow(columns, job, wanted) {
  const r = row(columns)
  r.box = h('input', { type: 'checkbox', 'aria-label': `Select ${job.id}` })
  r.cells.id.append(r.box, h('a', { href: jobLink(job.id), title: job.id, class: 'mono' }, shortJob(job.id)))
  r.cells.queue?.append(h('a', { href: `#/queue/${queueKey(job)}`, class: 'clip' }, job.queue))
  r.detail = r.cells.detail?.appendChild(h('span', { class: 'clip' }))
  showSummary(r.cells.body, job, wanted)
  return r
}

const cellTexts = {
  priority: (j) => j.priority,
  tries: (j) => `${j.tries}${j.maxTries > 0 ? ` of ${j.maxTries}` : ''}`,
  age: (j) => span(now() - j.ctime / 1e6),
  died: (j) => ago(j.diedAt),
  ended: (j) => ago(j.endedAt),
}

export function updateJobRow(r, job) {
  for (const [name, format] of Object.entries(cellTexts)) {
    if (r.cells[name]) text(r.cells[name], format(job))
  }
  if (r.cells.state) refill(r.cells.state, job.state, () => stateBadge(job))
  if (r.detail) cut(r.detail, details[job.state]?.(job) ?? '–')
}
