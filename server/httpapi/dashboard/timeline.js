import { attr, h, keyed, text } from './dom.js'
import { errorOf } from './failure.js'
import { count, span, time } from './format.js'
import { dueAt, phaseOf, workerName } from './jobrow.js'
import { now } from './live.js'

const outcomes = { done: 'done', deleted: 'deleted before it was done', expired: 'expired before it was done' }

const deadKept = 7 * 86400_000 // milliseconds for which ONEXPIRE dead keeps a job after its death

// failures says what went wrong with a job so far, or returns ''.
function failures(job) {
  return [
    job.nacks > 0 && `given back ${count(job.nacks)} ×`,
    job.additionalDeliveries > 0 && `delivered again ${count(job.additionalDeliveries)} ×`,
    job.tries > 0 && `${count(job.tries)}${job.maxTries > 0 ? ` of ${count(job.maxTries)}` : ''} ${(job.maxTries || job.tries) === 1 ? 'try' : 'tries'} used`,
    job.crashes > 0 && `lost its worker ${count(job.crashes)} ×`,
  ].filter(Boolean).join(', ')
}

const isLastTry = (job) => job.maxTries > 0 && job.tries + 1 >= job.maxTries

// present has, by state, the events that say where a job is and what happens next.
const present = {
  queued: () => [[null, 'now in its queue']],
  delayed: (job) => [[dueAt(job), `queued, after its ${job.backingOff ? 'back-off' : 'delay'}`]],
  parked: (job) => [[null, 'now waiting for its tasks'], [dueAt(job), 'queued again, unless a worker follows it']],
  sleeping: (job) => [[null, 'now sleeping'], [dueAt(job), 'queued, after its sleep']],
  waiting: (job) => [[null, 'now waiting for a batch'], [dueAt(job), 'queued, to look at the batch']],
  active: (job) => [
    job.worker ? [job.worker.since, `delivered to ${workerName(job.worker)}`] : [null, 'delivered'],
    job.nextRequeueWithin > 0 && [dueAt(job), `${isLastTry(job) ? 'dead' : 'queued again'}, unless acknowledged`],
  ],
  dead: (job) => [[job.diedAt || null, job.reason ? `dead: ${errorOf(job.reason)}` : 'dead']],
  finished: (job) => [[job.endedAt, job.outcome === 'failed' && job.reason ? `failed: ${errorOf(job.reason)}` : outcomes[job.outcome] ?? job.outcome]],
  acked: () => [[null, 'acknowledged']],
}

// lastEvent returns what happens to a job when its time is up.
function lastEvent(job) {
  if (job.state === 'finished') return [job.endedAt + job.keep * 1000, 'forgotten, as its KEEP ends']
  const expires = job.readAt + job.ttl * 1000
  const fate = job.keep > 0 ? 'finished as expired' : 'deleted'
  if (job.onExpire !== 'dead') return [expires, `${fate}, as its TTL ends`]
  if (job.state !== 'dead') return [expires, 'kept as a dead job, as its TTL ends']
  return [Math.max(expires, (job.diedAt || expires) + deadKept), `${fate}, unless it is retried`]
}

// eventsOf returns what happened to a job, and what will happen if nobody changes it, as [time or null, text].
function eventsOf(job) {
  const made = job.ctime / 1e6
  const due = made + job.delay * 1000
  const phase = phaseOf(job)
  const state = phase === 'retrying' || phase === 'scheduled' ? 'delayed' : phase
  const waited = job.delay > 0 && state !== 'delayed' && due < (job.endedAt || job.diedAt || now())
  return [
    [made, 'added'],
    waited && [due, 'delay ended'],
    failures(job) && [job.failedAt || null, failures(job)],
    ...present[state]?.(job) ?? [],
    lastEvent(job),
  ].filter(Boolean)
}

function make([, what]) {
  const when = h('time', { class: 'muted' })
  return { el: h('li', null, h('span', null, what), when), when }
}

function update({ el, when }, [at]) {
  const ahead = at !== null && at > now() + 500
  attr(el, 'class', ahead ? 'ahead' : 'past')
  when.hidden = at === null
  if (at === null) return
  attr(when, 'datetime', new Date(at).toISOString())
  text(when, `${time(at)} · ${ahead ? `in ${span(at - now())}` : at > now() - 1000 ? 'now' : `${span(now() - at)} ago`}`)
}

export const drawTimeline = (el, job) => keyed(el, eventsOf(job), ([, what]) => what, make, update)
