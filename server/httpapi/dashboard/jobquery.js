// This file builds the requests for lists of jobs. While a node of version 0.3 is linked, it does without what that does not know.

import { stateOf } from './failure.js'
import { key } from './format.js'
import { live } from './live.js'

const uniqueKeyMax = 512 // bytes

// spellings returns a text as it is, and as it appears in JSON strings: Python escapes what is not ASCII, and PHP slashes.
function spellings(wanted) {
  const ascii = wanted.replace(/[^\0-\x7f]/g, (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, '0')}`)
  const quoted = /["{}]/.test(wanted) ? wanted : wanted.replace(/[\\/]/g, '\\$&') // a piece of JSON is meant literally
  return [...new Set([wanted, ascii, quoted])]
}

// jobQuery returns the scans for some jobs. queue and reason are keys; without a state, it means all that users know. The result has:
//
//   paths   the scans, which may find a job several times
//   latest  the same with the latest job first, or null if that is not possible or not wanted
//   keeps   reports whether a job that they find belongs to the list
//   lacks   what the user must know about an old node, or ''
export function jobQuery({ queue, state, reason, text = '' }) {
  const old = live.node.hasOldPeer
  const sifted = old && (state === 'retrying' || state === 'scheduled')
  const states = sifted ? 'delayed' : state || 'queued,active,delayed,dead,finished'
  const base = `/v1/jobs?cluster=true&state=${states}${queue ? `&queue=${queue}` : ''}${reason === undefined ? '' : `&reason=${reason}`}`
  const keeps = (job) => !sifted || stateOf(job) === state
  if (text === '') {
    const byTime = !state || ['retrying', 'dead', 'finished'].includes(state)
    const lacks = old && byTime ? 'While a node of version 0.3 is in the cluster, long lists are not sorted.' : ''
    return { paths: [base], latest: byTime && !old ? [`${base}&latest=true`] : null, keeps, lacks }
  }
  const byKey = new TextEncoder().encode(text).length <= uniqueKeyMax ? [`${base}&unique=${key(text)}`] : []
  const byText = old ? spellings(text).map((s) => `${base}&text=${key(s)}`) : [`${base}&search=${key(text)}`]
  const lacks = old ? 'While a node of version 0.3 is in the cluster, only bodies and keys are searched, and case matters.' : ''
  return { paths: [...byKey, ...byText], latest: null, keeps, lacks }
}
