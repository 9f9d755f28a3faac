// This file reads the state of a batch from its job. Anybody can add a body that only looks like a batch, so whatever has the wrong
// type is left out.

const jobId = /^D-[0-9a-f]{8}-[A-Za-z0-9+/]{24}-[0-9a-f]{4}$/

const parkedFor = 15000 // milliseconds; the DELAY with which a worker parks a batch

const listOf = (value) => (Array.isArray(value) ? value : [])

// textOf replaces lone surrogates, which JSON allows and URLs do not.
const textOf = (value) => (typeof value === 'string' ? value.toWellFormed() : '')

export const isJobId = (value) => jobId.test(textOf(value))

const idsOf = (value) => [...new Set(listOf(value).filter(isJobId))]

function parsed(json) {
  try {
    return JSON.parse(json)
  } catch {
    return null
  }
}

// countByQueue returns [queue, number of tasks] for the parts of a batch.
function countByQueue(parts) {
  const counts = new Map()
  for (const part of listOf(parts)) {
    const queue = textOf(part?.queue)
    const tasks = listOf(part?.bodies).length
    if (tasks > 0) counts.set(queue, (counts.get(queue) ?? 0) + tasks)
  }
  return [...counts]
}

// finalTask returns the task in a part as if it were a job, or null.
function finalTask(part) {
  const body = textOf(listOf(part?.bodies)[0])
  const task = textOf(parsed(body)?.task)
  return task === '' ? null : { task, body, encoding: 'text', queue: textOf(part.queue) }
}

// readBatch returns the state of a batch, whose job must have its body:
//
//   readable  whether the body is JSON
//   dead      the number of dead tasks, which may exceed that of failed
//   failed    the IDs of dead tasks
//   waiting   the IDs of the tasks that are added, but not yet counted
//   unadded   [queue, number] of the tasks that are not yet added
//   final     the final task, or null
//   error     a refusal that the next delivery reports, or ''
export function readBatch(job) {
  const args = job.encoding === 'text' ? parsed(job.body)?.args : null
  const rest = job.outcome === 'done' ? null : args // workers of 0.6 do not save the last state
  return {
    readable: Boolean(args),
    dead: job.batch.dead,
    failed: idsOf(args?.failed),
    waiting: idsOf(rest?.waiting),
    unadded: countByQueue(rest?.parts),
    final: finalTask(args?.then),
    error: textOf(rest?.error),
  }
}

// isParked reports whether a job is a batch that waits for its tasks. The node shows that as a back-off, and after any failure as a
// retry. So a batch that has failed is parked if its delay can have begun after the failure. The last seconds of a long back-off
// look the same.
export function isParked(job) {
  if (!job.batch || job.state !== 'delayed' || !job.backingOff) return false
  if (!job.failedAt) return job.nacks === 0 && job.tries === 0
  return job.nextRequeueWithin <= parkedFor && job.readAt + job.nextRequeueWithin - parkedFor > job.failedAt
}

// placeInBatch returns {batch, number} if the key of a job is that of a task in a batch, and otherwise null. The final task has no number.
export function placeInBatch(job) {
  const [, batch, number] = /^(.+):(?:(\d+)|then)$/.exec(job.unique ?? '') ?? []
  return jobId.test(batch) ? { batch, number } : null
}
