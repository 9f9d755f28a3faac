// This file builds the requests for lists of jobs.

import { key } from './format.js'

const uniqueKeyMax = 512 // bytes

// reasonQuery returns the parameters that select a reason, {key, similar}. With similar, its numbers and IDs may differ.
export const reasonQuery = (reason) => `&reason=${reason.key}${reason.similar ? '&similar=true' : ''}`

// jobQuery returns the scans for some jobs. queue is a key; without a state, it means all that users know. The result has:
//
//   paths   the scans, which may find a job several times
//   latest  the same with the latest job first, or null if that is not wanted
export function jobQuery({ queue, state, reason, text = '' }) {
  const states = state || 'queued,active,delayed,dead,finished'
  const base = `/v1/jobs?cluster=true&state=${states}${queue ? `&queue=${queue}` : ''}${reason === undefined ? '' : reasonQuery(reason)}`
  if (text === '') {
    const byTime = !state || ['retrying', 'dead', 'finished'].includes(state)
    return { paths: [base], latest: byTime ? [`${base}&latest=true`] : null }
  }
  const byKey = new TextEncoder().encode(text).length <= uniqueKeyMax ? [`${base}&unique=${key(text)}`] : []
  return { paths: [...byKey, `${base}&search=${key(text)}`], latest: null }
}
