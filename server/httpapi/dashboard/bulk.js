// This file changes many jobs at once.

import { ask, idsBody, notice, report, request } from './api.js'
import { count, plural } from './format.js'
import { waitOf } from './stepstate.js'

const batchSize = 1000 // the most that the node takes

// actionState returns the state of a job for the actions. A task that sleeps or waits for a batch would only do so again if it ran now.
export const actionState = (job) => (waitOf(job) ? 'sleeping' : job.state)

// The actions on jobs. states, if set, are the only ones in which an action applies. confirm, if set, takes the state of each job and the
// number of open batches among them, and asks the user whether to go on.
export const retry = { label: 'Retry', path: '/v1/jobs:kick', states: ['dead'], doing: 'Retrying', done: 'queued again' }
export const runNow = { label: 'Run now', path: '/v1/jobs:run', states: ['delayed'], doing: 'Queuing', done: 'queued' }
export const remove = { label: 'Delete…', path: '/v1/jobs:delete', confirm: confirmDelete, doing: 'Deleting', done: 'deleted' }

// A job may finish while the user decides. With unfinished, the node spares it and its result.
export const cancel = {
  label: 'Cancel…', path: '/v1/jobs:delete?unfinished=true', states: ['wait-repl', 'queued', 'delayed', 'sleeping', 'active'], confirm: confirmCancel, doing: 'Cancelling', done: 'cancelled',
}

export const appliesTo = (action, state) => action.states?.includes(state) ?? true

// leaseWarning says what happens to those jobs that workers have, or returns ''.
function leaseWarning(states) {
  const active = states.filter((state) => state === 'active').length
  if (active === 0) return ''
  const who = states.length === 1 ? 'A worker has it.' : `Workers have ${count(active)} of them.`
  return ` ${who} A worker learns of this when it next renews its lease.`
}

// isOpenBatch reports whether a job is a batch whose tasks may still run.
export const isOpenBatch = (job) => Boolean(job.batch) && job.state !== 'finished'

// batchWarning says what happens to the tasks of those jobs that are open batches, or returns ''.
function batchWarning(states, batches) {
  if (batches === 0) return ''
  const which = states.length === 1 ? 'This job is a batch.' : `${count(batches)} of them ${batches === 1 ? 'is a batch' : 'are batches'}.`
  return ` ${which} Only the batch's own job is deleted, not its tasks: those that it has already added still run. Its final task does not run.`
}

function confirmDelete(states, batches) {
  return ask(`Delete ${plural(states.length, 'job')}?`, `This cannot be undone.${leaseWarning(states)}${batchWarning(states, batches)}`, 'Delete', { dangerous: true })
}

function confirmCancel(states, batches) {
  const jobs = plural(states.length, 'job')
  const message = `A cancelled job is not delivered again. A job that has finished meanwhile keeps its result.${leaseWarning(states)}${batchWarning(states, batches)}`
  return ask(`Cancel ${jobs}?`, message, `Cancel ${jobs}`, { dangerous: true, dismiss: 'Back' })
}

// apply runs an action on jobs, as a task of progress.js. It reports how many changed, also if it stops or fails. A
// request that was sent is never aborted, so that this number is right.
export async function apply(action, ids, signal, show) {
  const silentNodes = new Set()
  let [sent, changed] = [0, 0]
  try {
    while (sent < ids.length && !signal.aborted) {
      show(`${action.doing}: ${count(sent)} of ${count(ids.length)}`)
      const batch = ids.slice(sent, sent + batchSize)
      const answer = await request('POST', action.path, idsBody(batch))
      sent += batch.length
      changed += answer.count
      for (const id of answer.incomplete ?? []) silentNodes.add(id)
    }
  } catch (error) {
    notice(error.message, 'bad')
  }
  if (sent === 0) return
  const missed = changed < sent ? ` ${count(sent - changed)} had ended or changed state.` : ''
  const left = sent < ids.length ? ` Stopped before the other ${count(ids.length - sent)}.` : ''
  report(`${plural(changed, 'job')} ${action.done}.${silentNodes.size === 0 ? missed : ''}${left}`, silentNodes)
}
