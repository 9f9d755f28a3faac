// This file shows a job as a row of a table.

import { isParked } from './batchstate.js'
import { attr, badge, h, refill, row, text, visible } from './dom.js'
import { crashBadge, lastError, stateName, stateOf } from './failure.js'
import { jobLink, queueKey, shortJob, span, time } from './format.js'
import { jobProgress, ofWorker } from './jobprogress.js'
import { now } from './live.js'
import { waitOf } from './stepstate.js'
import { excerpt, indexOfText, showSummary } from './summary.js'

// phaseOf is like stateOf, but tells the delays apart that are no retries: a batch is parked, and a task sleeps or waits for a batch.
export const phaseOf = (job) => (isParked(job) ? 'parked' : { sleep: 'sleeping', batch: 'waiting' }[waitOf(job)?.kind] ?? stateOf(job))

// stateWord returns the state of a job as users see it.
export const stateWord = (job) => (isParked(job) ? 'waiting' : stateName(phaseOf(job)))

// hasRecovered reports whether the failures of a job are behind it.
export const hasRecovered = (job) => job.outcome === 'done' || Boolean(waitOf(job))

// stateBadge returns the badge with the state of a job. That of a finished job is its outcome.
export function stateBadge(job) {
  const word = job.state === 'finished' ? job.outcome : stateWord(job)
  return badge(word, { dead: 'bad', failed: 'bad', done: 'good', leased: 'busy', waiting: 'busy', sleeping: 'busy', retrying: 'warn', expired: 'warn' }[word])
}

// workerName returns who has a job.
export const workerName = (worker) => (worker.name ? `${worker.name} (${worker.addr})` : worker.addr)

// dueAt returns when a delayed job is queued, or when the lease of an active one ends. readAt is when the job was read.
export const dueAt = (job) => job.readAt + (job.nextRequeueWithin ?? job.nextAwakeWithin ?? 0)

// scoreText returns a score in its shortest exact form: 0.1 for 0.10000000000000001.
export const scoreText = (score) => (Number.isFinite(Number(score)) ? String(Number(score)) : score)

const ago = (ms) => (ms > 0 ? `${span(now() - ms, 1)} ago` : '–')

const resultMax = 200 // characters of a result in a row

const resultText = (j) => j.result && `${j.resultEncoding === 'base64' ? 'base64 ' : ''}${j.result.slice(0, resultMax)}`

const failedOn = (j) => j.failedBy && `on ${j.failedBy}`
const failure = (j) => [lastError(j), failedOn(j)]
const earlierError = (j) => lastError(j) && `after: ${lastError(j)}`

// details says, by state, what a user wants to know about a job: [a text, a remark].
const details = {
  queued: (j) => (j.score ? [`score ${scoreText(j.score)}`] : failure(j)),
  retrying: failure,
  dead: failure,
  scheduled: (j) => [`queued in ${span(dueAt(j) - now())}`, earlierError(j)],
  active: (j) => [j.worker && `${workerName(j.worker)} for ${span(now() - j.worker.since)}`, earlierError(j)],
  finished: (j) => (j.outcome === 'failed' ? failure(j) : [resultText(j)]),
  parked: (j) => ['waits for its tasks', earlierError(j)],
  sleeping: (j) => [`sleeps until ${time(waitOf(j).until)}`, `in ${span(waitOf(j).until - now())}, at the step ${waitOf(j).name}`],
  waiting: (j) => ['waits for a batch', `at the step ${waitOf(j).name}`],
  gone: () => ['No node knows it any more'],
  unreadable: (j) => [j.problem],
}

// detailsOf returns the details of a job. If a wanted text is elsewhere, such as in the trace, its line becomes the remark.
function detailsOf(job, wanted) {
  const shown = details[phaseOf(job)]?.(job) ?? []
  const has = (s) => Boolean(s) && indexOfText(s, wanted) >= 0
  const found = !shown.some(has) && [job.unique && `key ${job.unique}`, ...(job.lastError ?? job.reason)?.split('\n') ?? [], job.failedBy, job.group && `group ${job.group}`, job.result].find(has)
  return [shown[0] || '–', found ? found.trim() : shown[1] || '']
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
  members: [id, column('body', 'Member', { class: 'body' }), column('score', 'Score', { num: true })],
  active: [id, body, tries, age, detail('Worker and progress')],
  queued: [id, body, priority, tries, age, detail('Last error')],
  retrying: [id, body, tries, column('failed', 'Failed', { num: true }), column('due', 'Next try', { num: true }), detail('Error')],
  scheduled: [id, body, age, detail('Due')],
  delayed: [id, body, tries, age, column('due', 'Due', { num: true }), detail('Details')],
  dead: [id, body, tries, column('died', 'Died', { num: true }), detail('Reason')],
  finished: [id, body, column('state', 'Outcome'), column('ended', 'Ended', { num: true }), detail('Result or reason')],
  tasks: [id, column('body', 'Task', { class: 'body' }), column('state', 'State'), detail('Details')],
  any: [id, body, column('queue', 'Queue', { class: 'name' }), column('state', 'State'), age, detail('Details')],
}

export const columnsFor = (state) => columnsByState[state] ?? [id, body, priority, tries, age]

// jobRow returns the row of a job, with a checkbox. list is as for showSummary.
export function jobRow(columns, job, list) {
  const r = row(columns)
  r.box = h('input', { type: 'checkbox', 'aria-label': `Select ${job.id}` })
  r.cells.id.append(r.box, h('a', { href: jobLink(job.id), title: job.id, class: 'mono' }, shortJob(job.id)))
  r.cells.queue?.append(h('a', { href: `#/queue/${queueKey(job)}`, class: 'clip' }, job.queue))
  r.detail = r.cells.detail?.appendChild(h('span', { class: 'clip' }))
  r.progress = jobProgress(ofWorker)
  r.cells.detail?.append(r.progress.el)
  r.remark = r.cells.detail?.appendChild(h('small', { class: 'clip' }))
  r.crashes = r.cells.detail?.appendChild(h('span', { class: 'badges' }))
  r.batch = showSummary(r.cells.body, job, list)
  return r
}

const cellTexts = {
  priority: (j) => j.priority,
  score: (j) => scoreText(j.score ?? '–'),
  tries: (j) => (j.maxTries > 0 ? `${j.tries} of ${j.maxTries}` : Math.max(j.tries, j.nacks)), // a plain job counts only its NACKs
  age: (j) => span(now() - j.ctime / 1e6),
  failed: (j) => (waitOf(j) ? '–' : ago(j.failedAt)),
  due: (j) => (isParked(j) || waitOf(j) ? '–' : `in ${span(dueAt(j) - now())}`),
  died: (j) => ago(j.diedAt),
  ended: (j) => ago(j.endedAt),
}

export function updateJobRow(r, job, wanted) {
  for (const [name, format] of Object.entries(cellTexts)) {
    if (r.cells[name]) text(r.cells[name], format(job))
  }
  if (r.cells.state) refill(r.cells.state, stateWord(job), () => stateBadge(job))
  if (job.batch) r.batch?.update(job)
  if (!r.detail) return
  const [detail, remark] = detailsOf(job, wanted)
  refill(r.detail, detail, () => excerpt(detail, wanted))
  attr(r.detail, 'title', visible(detail))
  r.progress.update(job)
  refill(r.remark, remark, () => excerpt(remark, wanted))
  refill(r.crashes, `${job.crashes} ${hasRecovered(job)}`, () => crashBadge(job, hasRecovered(job)))
}
