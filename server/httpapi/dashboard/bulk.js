// This file changes many jobs at once.

import { ask, idsBody, notice, report, request } from './api.js'
import { count, plural } from './format.js'

const batchSize = 1000 // the most that the node takes

// The actions on jobs. state is the only one in which an action applies.
export const retry = { label: 'Retry', verb: 'kick', state: 'dead', doing: 'Retrying', done: 'queued again' }
export const runNow = { label: 'Run now', verb: 'run', state: 'delayed', doing: 'Queuing', done: 'queued' }
export const remove = { label: 'Delete…', verb: 'delete', doing: 'Deleting', done: 'deleted' }

// confirmDelete asks whether to delete jobs. states has the state of each.
export function confirmDelete(states) {
  const active = states.filter((state) => state === 'active').length
  const warning = active > 0 ? ` Workers have ${count(active)} of them, and are not interrupted.` : ''
  return ask(`Delete ${plural(states.length, 'job')}?`, `This cannot be undone.${warning}`, 'Delete', { dangerous: true })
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
      const answer = await request('POST', `/v1/jobs:${action.verb}`, idsBody(batch))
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
