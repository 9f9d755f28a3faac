// This file shows the body of a job in one line.

import { get, jobPath } from './api.js'
import { fill, h } from './dom.js'
import { mayBeTask, taskOf } from './task.js'

const lineMax = 300 // characters; no screen shows more
const lead = 12 // characters before a match that is far from the start
const wholeBytesMax = 256 * 1024 // of a body that is loaded only to name its task

// indexOfText returns where a line has a wanted text, in any case, or -1.
export const indexOfText = (line, wanted) => (wanted ? line.search(new RegExp(wanted.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&'), 'iu')) : -1)

// excerpt returns the start of a line, or the part around the first match, which is marked.
export function excerpt(line, wanted) {
  const at = indexOfText(line, wanted)
  if (at < 0) return line.slice(0, lineMax)
  const before = at > 2 * lead ? `…${line.slice(at - lead, at)}` : line.slice(0, at)
  return [before, h('mark', null, line.slice(at, at + wanted.length)), line.slice(at + wanted.length, at + lineMax)]
}

function draw(el, job, wanted) {
  const task = taskOf(job)
  const line = task ? task.args.map(([name, value]) => (name ? `${name}: ${value}` : value)).join(', ') : job.encoding === 'base64' ? `base64 ${job.body}` : job.body
  fill(el, task && h('b', { class: 'task' }, excerpt(task.name, wanted)), h('code', null, excerpt(line, wanted)))
}

let loading = Promise.resolve() // one body at a time, so that the requests of the page itself do not wait

// loadSummary loads a job and shows its body in el, if that is still on the page. If it fails, el stays as it is: the
// job may have ended, and the list reports errors of the connection.
export function loadSummary(el, id, wanted) {
  loading = loading.then(async () => el.isConnected && draw(el, await get(`${jobPath(id)}?cluster=true`), wanted)).catch(() => {})
}

// showSummary shows the task and arguments of a job of a list, or else its body. wanted is a text to mark.
export function showSummary(el, job, wanted) {
  draw(el, job, wanted)
  if (job.truncated && job.bodyBytes <= wholeBytesMax && mayBeTask(job)) loadSummary(el, job.id, wanted)
}
