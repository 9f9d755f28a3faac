// This file shows why jobs fail. The first line of a reason is the error, and the other lines are its trace.

import { badge, h, refill, text } from './dom.js'
import { count, span, time } from './format.js'
import { now } from './live.js'
import { traceView } from './trace.js'

export const errorOf = (reason) => (reason ?? '').split(/\r?\n/, 1)[0]

const traceOf = (reason) => /\n([^]*)/.exec(reason ?? '')?.[1] ?? ''

// hasFailed tells a delayed job that waits for a retry from a scheduled one, as the broker does.
export const hasFailed = (job) => job.nacks > 0 || job.tries > 0 || job.crashes > 0

// stateOf returns the state of a job as URLs name it.
export const stateOf = (job) => (job.state !== 'delayed' ? job.state : hasFailed(job) ? 'retrying' : 'scheduled')

// stateName returns the word that users see for a state in a URL.
export const stateName = (state) => ({ active: 'leased', scheduled: 'delayed', delayed: 'retrying or delayed' })[state] ?? state

// lastError says in one line why a job has last failed, or returns ''. After a crash, the reason is that of an earlier failure.
export function lastError(job) {
  if (job.crashed && job.state !== 'dead') return 'Its worker was lost'
  if (job.lastError) return `${job.reason}, after: ${errorOf(job.lastError)}`
  return errorOf(job.reason) || (job.textsDropped?.includes('error') ? 'The error was dropped to save memory' : '')
}

// crashBadge returns the number of a job's crashes, if it has any. recovered says whether the job has succeeded since.
export const crashBadge = (job, recovered) => job.crashes > 0 && badge(job.crashes === 1 ? '1 crash' : `${count(job.crashes)} crashes`, recovered ? '' : 'bad')

// sinceText returns a time and how long ago it was.
export const sinceText = (at) => `${time(at)} (${now() - at < 1000 ? 'now' : `${span(now() - at)} ago`})`

// crashAdvice says what crashes mean for a job that is still delivered.
const crashAdvice = 'A crash uses up no try, so this job may kill one worker after another. Bury it, or set “Dead after crashes” in the settings of its queue.'

// lastFailure returns the section of a job's page with its last failure. If the job has recovered, the section is plain and its
// trace is closed.
export function lastFailure() {
  const when = h('dd')
  const card = h('div', { class: 'card failure' })
  const title = h('h2')
  const el = h('section', { id: 'failure' }, title, card)

  function draw(job, recovered) {
    const fact = (label, value) => value && [h('dt', null, label), h('dd', null, value)]
    const earlier = job.crashed && job.state !== 'dead' && errorOf(job.lastError ?? job.reason)
    const trace = traceOf(job.lastError ?? job.reason)
    const view = trace.trim() !== '' && traceView(trace)
    return [
      h('b', { class: 'error' }, lastError(job) || 'No reason was given'),
      h('dl', null,
        job.failedAt > 0 && [h('dt', null, 'When'), when],
        fact('Worker', job.failedBy),
        fact('Crashes', job.crashes > 0 && `${count(job.crashes)}: the connection of a worker ended while it held the job`),
        fact('Earlier error', earlier),
        fact('Dropped', job.textsDropped && `${job.textsDropped.replaceAll(',', ', ')}: the memory for such texts was used up. Other jobs of this queue keep theirs as examples`)),
      job.crashes > 1 && !recovered && !['dead', 'finished'].includes(job.state) && h('p', { class: 'problem warn' }, crashAdvice),
      view && recovered ? h('details', null, h('summary', { class: 'browse' }, 'Trace'), view) : view,
    ]
  }

  return {
    el,
    update(job, recovered) {
      el.hidden = !job.reason && !job.failedAt
      if (el.hidden) return
      text(title, recovered ? 'Earlier failure' : 'Last failure')
      card.classList.toggle('past', recovered)
      const version = [job.failedAt, job.reason, job.lastError, job.textsDropped, job.crashes, job.state === 'dead', job.state === 'finished', recovered]
      refill(card, JSON.stringify(version), () => draw(job, recovered))
      if (job.failedAt > 0) text(when, sinceText(job.failedAt))
    },
  }
}
