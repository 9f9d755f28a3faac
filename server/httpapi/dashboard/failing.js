// This file has the warnings about queues in which most deliveries fail.

import { get } from './api.js'
import { attr, h, keyed, say, text } from './dom.js'
import { lastError, sinceText } from './failure.js'
import { count, jobLink, plural } from './format.js'
import { live, totals } from './live.js'
import { restAfter } from './scan.js'

const listedMax = 5
const readEvery = 3000 // milliseconds, at least

// failingSince returns since when most deliveries of a queue fail, or 0. The node's verdict takes minutes to fade, so it does not count for
// a queue that has lost all its jobs, unless new ones still fail.
export function failingSince(q) {
  if (!q.failingSince) return 0
  const { queued, active, delayed, dead, failed } = totals(q)
  return queued + active + delayed + dead > 0 || failed > 0 ? q.failingSince : 0
}

// failingQueues returns the warning of the overview.
export function failingQueues() {
  const title = h('b')
  const list = h('ul')
  const rest = h('p')
  const el = h('div', { id: 'failing', class: 'problem', hidden: true }, title, list, rest)
  const make = (q) => {
    const since = h('span')
    return { el: h('li', null, h('a', { href: `#/queue/${q.key}` }, q.name), since), since }
  }
  return {
    el,
    update() {
      const failing = [...live.queues.values()].filter(failingSince).sort((a, b) => b.failingSince - a.failingSince)
      el.hidden = failing.length === 0
      text(title, `Most deliveries fail in ${plural(failing.length, 'queue')}`)
      keyed(list, failing.slice(0, listedMax), (q) => q.key, make, (r, q) => text(r.since, ` since ${sinceText(q.failingSince)}`))
      say(rest, failing.length > listedMax ? `and in ${count(failing.length - listedMax)} more, below` : '')
    },
  }
}

// latestFailure returns the job of a queue that has failed last, as far as a few jobs tell. A job without a back-off is queued again at
// once. Such jobs are read apart, because new ones would hide all others.
async function latestFailure(k, leaving) {
  const lists = ['retrying,dead&latest=true', 'queued,active,finished&latest=true']
  const jobs = []
  for (const query of lists) jobs.push(...(await get(`/v1/queues/${k}/jobs?cluster=true&count=20&state=${query}`, leaving)).jobs)
  return jobs.filter(lastError).sort((a, b) => (b.failedAt ?? 0) - (a.failedAt ?? 0))[0]
}

// failingQueue returns the warning on the page of the queue with the key k.
export function failingQueue(k, leaving) {
  const [since, worker, link] = [h('b'), h('span'), h('a', { class: 'error' })]
  const latest = h('p', { hidden: true }, 'Latest error: ', link, worker)
  const el = h('div', { id: 'failing', class: 'problem', hidden: true }, since, latest)
  let readAt = 0

  // The list of jobs shows the errors that both get.
  async function read() {
    const begun = performance.now()
    readAt = Infinity
    const job = await latestFailure(k, leaving).catch(() => undefined)
    readAt = performance.now() + Math.max(readEvery, restAfter(performance.now() - begun))
    if (!job) return
    latest.hidden = false
    text(link, lastError(job).slice(0, 300))
    attr(link, 'href', jobLink(job.id))
    text(worker, job.failedBy ? ` on ${job.failedBy}` : '')
  }

  return {
    el,
    update(q) {
      el.hidden = !failingSince(q)
      if (el.hidden) return
      text(since, `Most deliveries fail, since ${sinceText(q.failingSince)}.`)
      if (performance.now() >= readAt) read()
    },
  }
}
