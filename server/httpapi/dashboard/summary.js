// This file shows the body of a job in one line.

import { get, jobPath } from './api.js'
import { fill, h, visible } from './dom.js'
import { searchLink } from './format.js'
import { jobProgress, ofBatch } from './jobprogress.js'
import { maySleep } from './stepstate.js'
import { callOf } from './task.js'

const lineMax = 300 // characters; no screen shows more
const lead = 12 // characters before a match that is far from the start
const wholeBytesMax = 256 * 1024 // of a body that is loaded only to show its arguments

// indexOfText returns where a line has a wanted text, in any case, or -1.
export const indexOfText = (line, wanted) => (wanted ? line.search(new RegExp(wanted.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&'), 'iu')) : -1)

// excerpt returns the start of a line, or the part around the first match, which is marked.
export function excerpt(line, wanted) {
  const at = indexOfText(line, wanted)
  if (at < 0) return line.slice(0, lineMax)
  const before = at > 2 * lead ? `…${line.slice(at - lead, at)}` : line.slice(0, at)
  return [before, h('mark', null, line.slice(at, at + wanted.length)), line.slice(at + wanted.length, at + lineMax)]
}

// taskLink returns the name of a task as a link to its jobs. within may have a queue and a state, as for searchLink.
export const taskLink = (name, within, wanted) => h('a', {
  class: 'task', href: searchLink({ ...within, text: name, byTask: true }), title: `Show only the jobs of ${visible(name)}`,
}, excerpt(name, wanted))

function lineOf(job) {
  const call = callOf(job)
  if (call) return call.args.map(([name, value]) => (name ? `${name}: ${value}` : value)).join(', ')
  return job.encoding === 'base64' ? `base64 ${job.body}` : job.body
}

// draw returns the progress that it shows for a batch, and otherwise null.
function draw(el, job, { wanted, within }) {
  const batch = job.batch ? jobProgress(ofBatch) : null
  batch?.update(job)
  fill(el, job.task && taskLink(job.task, within, wanted), batch?.el ?? h('code', null, excerpt(lineOf(job), wanted)))
  return batch
}

let loading = Promise.resolve() // one body at a time, so that the requests of the page itself do not wait

// loadSummary loads a job and shows its body in el, if that is still on the page. It resolves to the job, or to null. If it fails, el
// stays as it is: the job may have ended, and the list reports errors of the connection.
export function loadSummary(el, id, list = {}) {
  loading = loading.then(async () => {
    if (!el.isConnected) return null
    const job = await get(`${jobPath(id)}?cluster=true`)
    draw(el, job, list)
    return job
  }).catch(() => null)
  return loading
}

// showSummary shows the task and arguments of a job of a list, or else its body. list has wanted, a text to mark, and within, the
// queue and state of its jobs. For a batch, the result is its progress, which the caller keeps up to date. The caller also loads the
// large body of a job that may sleep, because it needs the steps.
export function showSummary(el, job, list) {
  if (job.task && !job.batch && job.truncated && job.bodyBytes <= wholeBytesMax && !maySleep(job)) loadSummary(el, job.id, list)
  return draw(el, job, list)
}
