// This file reads the steps of a task from its body, and tells whether the task sleeps. Anybody can add a body with a field "steps", so
// that field counts only if all its entries have the format of steps.

import { isJobId } from './batchstate.js'
import { hasFailed } from './failure.js'
import { Fields, Literal, field, parse } from './json.js'

const lastMoment = 8.64e15 // milliseconds; a Date holds no later time
const roundedUp = 2000 // milliseconds by which the DELAY of a sleep may outlast it
const skewMax = 60_000 // milliseconds between the clocks of a worker and a node
const napMax = 30_000 // milliseconds; the longest DELAY of a task that waits for a batch

// numberOf returns the number in a value of json.js, or NaN.
export const numberOf = (value) => (value instanceof Literal ? Number(value.text) : NaN)

// stepOf returns the step in an entry, or null.
function stepOf([name, entry]) {
  const [value, cursor, batch] = ['value', 'cursor', 'batch'].map((key) => field(entry, key))
  const [until, since] = ['until', 'since'].map((key) => numberOf(field(entry, key)) * 1000)
  if (batch !== undefined) return isJobId(batch) ? { name, kind: 'batch', batch, total: numberOf(field(entry, 'total')), since, value } : null
  if (value !== undefined) return { name, kind: 'step', value }
  if (cursor !== undefined) return { name, kind: 'cursor', value: cursor }
  return Math.abs(until) <= lastMoment ? { name, kind: 'sleep', until } : null
}

// stepsIn returns the steps of a parsed body in their order, or null if its field "steps" is something else. A step is
// {name, kind, value}; a sleep has until, and a batch has batch, total and since. Times are Unix milliseconds.
export function stepsIn(message) {
  const entries = field(message, 'steps') ?? new Fields([])
  const steps = entries instanceof Fields ? [...new Map(entries.entries)].map(stepOf) : [null]
  return steps.includes(null) ? null : steps
}

// readSteps is like stepsIn, for a job with its whole body. It returns null for a job that can have no steps.
export function readSteps(job) {
  if (!job.task || job.batch || job.truncated || job.encoding !== 'text') return null
  try {
    const message = parse(job.body)
    return field(message, 'task') === job.task ? stepsIn(message) : null
  } catch {
    return null
  }
}

// maySleep reports whether a job looks to the node like a task that sleeps or waits for a batch. So does one that waits for a retry.
export const maySleep = (job) => Boolean(job.task) && !job.batch && job.state === 'delayed' && Boolean(job.backingOff)

// waitOf returns the step at which a job sleeps or waits for a batch, or undefined. The job needs steps, from readSteps, and readAt.
//
// The node does not tell if the last delivery has failed. So a job that has ever failed waits at a step only if its delay fits that step.
// For a batch, the last seconds of a long back-off look the same.
export function waitOf(job) {
  if (!job.steps || !maySleep(job)) return undefined
  const due = job.readAt + job.nextRequeueWithin
  const failedAt = job.failedAt ?? 0
  const isFlawless = failedAt === 0 && !hasFailed(job)
  const sleeps = ({ until }) => until > job.readAt - roundedUp && until > failedAt && (isFlawless || Math.abs(due - until) < skewMax)
  const naps = job.nextRequeueWithin <= napMax && due - napMax > failedAt
  const waits = ({ value, since }) => value === undefined && (since > failedAt || naps)
  return job.steps.findLast((step) => (step.kind === 'sleep' && sleeps(step)) || (step.kind === 'batch' && waits(step)))
}
