// This file reads a job again and again, but fetches its body only if that may have new steps.

import { get, jobPath } from './api.js'
import { dueAt } from './jobrow.js'
import { now } from './live.js'
import { restAfterBody } from './scan.js'
import { readSteps } from './stepstate.js'

const jitterMax = 900 // milliseconds by which two readings of the same timer differ; a new DELAY moves it further

// mayHaveNewSteps compares a job with the last reading of its body. A worker saves steps while it has the job, or as it gives it back.
function mayHaveNewSteps(job, source) {
  if (!source.steps) return false
  if (job.state !== source.state || job.diedAt !== source.diedAt) return true
  if (job.state === 'active') return job.readAt - source.readAt > restAfterBody(source.body)
  return job.state !== 'finished' && Math.abs(dueAt(job) - dueAt(source)) > jitterMax
}

// jobReader returns a function that reads a job, and adds readAt and steps to it. The job has its body the first time, if the
// steps were read again, or with withBody. leaving is a signal that ends its work.
export function jobReader(id, leaving) {
  let source = null // the last answer with a body
  const read = async (query) => ({ ...await get(`${jobPath(id)}?cluster=true${query}`, leaving), readAt: now() })

  function keep(job) {
    source = { ...job, steps: job.body === source?.body ? source.steps : readSteps(job) }
    return source
  }

  return async (withBody) => {
    if (source && !withBody) {
      const job = await read('&body=false')
      if (!mayHaveNewSteps(job, source)) return { ...job, steps: source.steps }
    }
    return keep(await read(''))
  }
}
