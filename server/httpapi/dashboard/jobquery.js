// This file builds the requests for lists of jobs.

import { key } from './format.js'

const uniqueKeyMax = 512 // bytes
const searchMax = 2048 // bytes

const sizeOf = (text) => new TextEncoder().encode(text).length

// The parts in which arguments, as lists show them, differ from JSON: a string, which may lack its end; the colon before a value; and a
// comma or brace, with a look at whether a name follows.
const shownParts = /("(?:[^"\\]|\\.)*"?)|(: )(?=["{[\d-]|true|false|null)|(, |\{)(?=([^"{[,][^"{,]*?: )?)/g

// unescaped decodes the escapes in a string of JSON. The node does the same with bodies, whose encoders escape different characters.
const unescaped = (string) => string.replace(/\\(?:u[0-9a-f]{4}|["\\/bfnrt])/g, (escape) => JSON.parse(`"${escape}"`))

// asJSON returns what a body has where a list shows a text such as `order: 7, to: "ada"`. space follows each colon and comma. The first
// name gets no opening quote, because the text may begin within it.
function asJSON(text, space) {
  return text.replace(shownParts, (_, string, colon, opener, name, at) => {
    if (string) return unescaped(string)
    if (colon) return `${text[at - 1] === '"' ? '' : '"'}:${space}`
    return `${opener === '{' ? '{' : `,${space}`}${name ? '"' : ''}`
  }).toWellFormed()
}

// spellings returns a text, and what it stands for in JSON without and with spaces.
function spellings(text) {
  const mayBeArguments = /(?:: |, )(?:["{[\d-]|true|false|null)|^".*\\/.test(text)
  const others = mayBeArguments ? [asJSON(text, ''), asJSON(text, ' ')] : []
  return [...new Set([text, ...others.filter((other) => sizeOf(other) <= searchMax)])]
}

// groupings are the parameters with which a reason also selects others like it.
export const groupings = ['similar', 'samecause']

// reasonQuery returns the parameters that select a reason, {key, grouping}. Without a grouping, they select exactly this reason.
export const reasonQuery = (reason) => `&reason=${reason.key}${reason.grouping ? `&${reason.grouping}=true` : ''}`

// The parameter with which the node sorts the jobs in a state.
const orders = { '': 'latest', retrying: 'latest', dead: 'latest', finished: 'latest', scheduled: 'soonest', delayed: 'soonest' }

// jobQuery returns the scans for some jobs. queue is a key; without a state, it means all that users know. With byTask,
// text is the name of a task. The result has:
//
//   paths   the scans, which may find a job several times
//   order   the parameter with which the node can sort them, if any
//   keeps   if set, tells which of the jobs that the scans find are meant
export function jobQuery({ queue, state = '', reason, text = '', byTask }) {
  const states = state || 'queued,active,delayed,dead,finished'
  const base = `/v1/jobs?cluster=true&state=${states}${queue ? `&queue=${queue}` : ''}${reason === undefined ? '' : reasonQuery(reason)}`
  if (text === '') return { paths: [base], order: orders[state] }
  // With its quotes, the name is found however the JSON is spaced. But so is an argument with the same text, or a name in another case.
  if (byTask) return { paths: [`${base}&search=${key(`"${text}"`)}`], keeps: (job) => job.task === text }
  const byKey = sizeOf(text) <= uniqueKeyMax ? [`${base}&unique=${key(text)}`] : []
  return { paths: [...byKey, ...spellings(text).map((spelling) => `${base}&search=${key(spelling)}`)] }
}
