// This file warns about tasks that the workers do not know. Giving such a job back is no failure, so no statistic shows it. The page
// therefore searches the reasons of the delayed jobs, in small steps with long rests.

import { get, jobPath } from './api.js'
import { h, keyed } from './dom.js'
import { errorOf, hasFailed } from './failure.js'
import { key, queueKey, searchLink } from './format.js'
import { now } from './live.js'
import { Scan } from './scan.js'
import { maySleep, readSteps, waitOf } from './stepstate.js'

const listedMax = 5
const keptMax = 100
const pageSize = 50
const restMin = 2000 // milliseconds between two steps
const restFactor = 20 // a rest is so many times as long as its step
const comesAgainWithin = 330_000 // milliseconds; a free try follows after five minutes at most
const givenBackWithin = 5000 // milliseconds; a worker that keeps a job longer knows its task

// The reasons of the packages for Python, and for Go and Node.js. A search also finds their words in bodies and traces.
const searched = ['unknown task ', ' is not registered with this worker']
const reasons = /^unknown task |^(?:the )?task .* is not registered with this worker$/

// These stay while the user visits other pages, so that a long search gets to its end.
const found = new Map() // a job for each queue and task
let scan = null
let readAt = 0

const groupOf = (job) => `${queueKey(job)} ${job.task}`

const readWhole = async (id, leaving) => ({ ...await get(`${jobPath(id)}?cluster=true`, leaving), readAt: now() })

// circles reports whether a job was last given back because of its task. It keeps that reason after a worker has begun to run it.
async function circles(job, leaving) {
  const isWaiting = job.state === 'delayed' || job.state === 'queued' || (job.state === 'active' && job.readAt - job.worker?.since < givenBackWithin)
  const isRecent = hasFailed(job) || job.readAt - job.failedAt < comesAgainWithin
  if (!job.task || !isWaiting || !isRecent || job.crashed || !reasons.test(errorOf(job.reason))) return false
  const whole = job.truncated && maySleep(job) ? await readWhole(job.id, leaving) : job
  return !waitOf({ ...whole, steps: readSteps(whole) })
}

const unlessGone = (error) => (error.status === 404 ? false : Promise.reject(error))

// search makes one step, and returns the groups that it has found.
async function search(leaving) {
  if (!scan || scan.done) scan = new Scan(searched.map((words) => `/v1/jobs?cluster=true&state=delayed&search=${key(words)}`), 'jobs', undefined, pageSize)
  const seen = new Set()
  for (const job of await scan.next(leaving)) {
    const group = groupOf(job)
    const hasRoom = found.has(group) || found.size < keptMax
    if (seen.has(group) || !hasRoom || !await circles({ ...job, readAt: now() }, leaving).catch(unlessGone)) continue
    seen.add(group)
    found.set(group, job)
  }
  return seen
}

// review drops the groups whose job no longer circles, as far as the warning depends on them. If others of such a group do, the search
// finds them again.
async function review(seen, leaving) {
  let confirmed = 0
  for (const [group, { id }] of found) {
    if (confirmed > listedMax) return
    if (seen.has(group) || await readWhole(id, leaving).then((job) => circles(job, leaving)).catch(unlessGone)) confirmed++
    else found.delete(group)
  }
}

function makeItem(job) {
  const queue = queueKey(job)
  const task = h('a', { href: searchLink({ text: job.task, queue, byTask: true }) }, job.task)
  return { el: h('li', null, task, ' in the queue ', h('a', { href: `#/queue/${queue}` }, job.queue)) }
}

// unknownTasks returns the warning of the overview. leaving is a signal that ends its work.
export function unknownTasks(leaving) {
  const list = h('ul')
  const rest = h('p', null, 'and more')
  const el = h('div', { id: 'unknown', class: 'problem warn', hidden: true },
    h('b', null, 'Workers keep giving jobs back, because they do not know their tasks.'), list, rest,
    h('p', null, 'Deploy a worker that has these tasks, or cancel their jobs.'))

  // The overview already warns if a node does not answer.
  async function read(hasDelayedJobs) {
    const begun = performance.now()
    readAt = Infinity
    try {
      await review(hasDelayedJobs ? await search(leaving) : new Set(), leaving)
    } catch {
      if (!leaving.aborted) scan = null // its cursor may be the cause
    }
    readAt = performance.now() + Math.max(restMin, restFactor * Math.min(performance.now() - begun, 3000))
    draw()
  }

  function draw() {
    el.hidden = found.size === 0
    rest.hidden = found.size <= listedMax
    keyed(list, [...found.values()].slice(0, listedMax), groupOf, makeItem, () => {})
  }

  return {
    el,
    // update takes the number of delayed jobs in the cluster.
    update(delayed) {
      const hasWork = delayed > 0 || found.size > 0
      if (hasWork && !document.hidden && performance.now() >= readAt) read(delayed > 0)
      draw()
    },
  }
}
