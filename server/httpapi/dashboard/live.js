import { client, shortNode } from './format.js'

// This file keeps the state of the node up to date. The node sends it each second.
//
// A browser opens only six connections to a node, so its tabs share one stream of events. The visible tab that has connected last passes
// its events on, and the others close their streams. A hidden tab reads the state once, and then waits until it is shown.

const listeners = new Set()
let source = null // this tab's own stream, if it has one
let rank = 0 // identifies the stream that this tab shows; a later stream has a higher rank
let timer = 0 // of the next attempt to connect

const silenceMax = 10000 // milliseconds without an event after which the connection counts as lost
const retryAfter = 3000
const takeOverWithin = 500 // each tab waits for a random part of this, so that few connect

// root is the path under which a proxy serves the node, or ''.
const root = new URL('..', import.meta.url).pathname.slice(0, -1)

// Messages are {from, name, data}: the rank of a stream, and one of its events or 'end'.
const tabs = new BroadcastChannel(`events ${root}`)

// nodeURL returns an absolute URL on the node. A relative URL would inherit a password from the URL of the page, and
// browsers refuse such requests.
export const nodeURL = (path) => `${location.origin}${root}${path}`

// live is the state of the node:
//
//   clock   how many milliseconds the clock of the node is ahead
//   since   when the last event arrived, by the clock of the browser
//   problem why there are no events, or ''
export const live = { connected: false, problem: '', since: 0, node: null, queues: new Map(), history: new Map(), step: 5, samples: 180, clock: 0 }

// Where a sample has the numbers of the whole cluster. Its first three are those of this node.
const parts = { in: 3, out: 4, queued: 5, done: 6, failed: 7, retrying: 8 }
const emptySample = Array(9).fill(0)

// isRate reports whether a part counts jobs per second.
export const isRate = (part) => part !== 'queued' && part !== 'retrying'

// totals returns the numbers of a queue, or of all queues together, in the whole cluster. here has those of this node, and the rates of
// outcomes.
export function totals(here) {
  const all = live.node.cluster ? { ...noJobs, ...here.cluster, done: here.done, failed: here.failed } : here
  return { ...all, scheduled: Math.max(0, all.delayed - all.retrying) }
}

export const noJobs = { memoryBytes: 0, queued: 0, active: 0, delayed: 0, retrying: 0, dead: 0, oldest: 0, consumers: 0, in: 0, out: 0, done: 0, failed: 0 }

// series returns the history of one part, for a queue or, with '', for all. The newest value is last. There may be fewer
// values than live.samples.
export const series = (key, part) => (live.history.get(key) ?? []).map((s) => s[parts[part]] / (isRate(part) ? live.step : 1))

// now returns the time of the node in Unix milliseconds.
export const now = () => Date.now() + live.clock

// nodeName returns the address of a node for people, or the start of its ID if it is not a member.
export function nodeName(id) {
  const node = id === live.node.id ? live.node : live.node.peers.find((p) => p.id === id)
  return node ? client(node.address) : shortNode(id)
}

// listen registers a function that is called after each change of the state.
export function listen(listener) {
  listeners.add(listener)
}

function state(data) {
  live.queues = new Map(data.queues.map((q) => [q.key, q]))
  live.history = new Map(Object.entries(data.history).map(([key, samples]) => [key, samples ?? []]))
  live.step = data.step
  live.samples = data.samples
  updateNode(data)
}

function change(data) {
  for (const q of data.queues) live.queues.set(q.key, q)
  for (const key of data.gone ?? []) {
    live.queues.delete(key)
    live.history.delete(key)
  }
  if (data.sampled) sample(data.sample ?? {})
  updateNode(data)
}

function sample(data) {
  for (const key of Object.keys(data)) {
    if (!live.history.has(key)) live.history.set(key, [])
  }
  for (const [key, samples] of live.history) {
    if (samples.length === 0 && !data[key]) continue
    samples.push(data[key] ?? emptySample)
    if (samples.length > live.samples) samples.shift()
  }
}

function updateNode(data) {
  live.node = data.node
  live.clock = data.at - Date.now()
  live.connected = true
  live.problem = ''
  live.since = Date.now()
  watch()
  notifyListeners()
}

const notifyListeners = () => listeners.forEach((listener) => listener())

function connectAfter(ms, action) {
  clearTimeout(timer)
  timer = setTimeout(action, ms)
}

// watch notices a node that keeps the connection open but sends nothing.
function watch() {
  connectAfter(silenceMax, () => {
    lost('The node does not answer.')
    connect()
  })
}

function lost(why) {
  live.connected = false
  live.problem = why
  notifyListeners()
}

const handlers = { state, change, end: () => connectAfter(Math.random() * takeOverWithin, connect) }

const tellTabs = (name, data) => tabs.postMessage({ from: rank, name, data })

function disconnect() {
  clearTimeout(timer)
  if (!source) return
  source.close()
  source = null
  tellTabs('end')
}

function onOwnEvent(event) {
  const data = JSON.parse(event.data)
  if (!document.hidden) tellTabs(event.type, data)
  handlers[event.type](data)
  if (document.hidden) disconnect()
}

// onSharedEvent moves to another stream only at its state, because a change makes sense only after all earlier ones.
function onSharedEvent({ data: { from, name, data } }) {
  if (document.hidden) return
  if (name === 'state' && from > rank) {
    disconnect()
    rank = from
  }
  if (from === rank && !source) handlers[name](data)
}

// connect opens the stream of events. If the answer is an error, browsers neither tell it nor try again.
function connect() {
  disconnect()
  if (document.hidden && live.node) return
  const stream = new EventSource(nodeURL('/v1/events'))
  source = stream
  rank = Math.max(rank, Date.now()) + Math.random()
  watch()
  stream.addEventListener('state', onOwnEvent)
  stream.addEventListener('change', onOwnEvent)
  stream.addEventListener('error', async () => {
    const why = stream.readyState === EventSource.CLOSED ? await refusal() : 'The node cannot be reached.'
    if (stream !== source) return
    tellTabs('end')
    lost(why)
    if (stream.readyState === EventSource.CLOSED) connectAfter(retryAfter, connect)
  })
}

// refusal asks for the events again, to read the error.
async function refusal() {
  try {
    const answer = await fetch(nodeURL('/v1/events'), { signal: AbortSignal.timeout(retryAfter) })
    if (answer.ok) return '' // the timeout closes this stream
    if (answer.status === 401) return 'The node asks for a password: reload the page.'
    const { error } = await answer.json().catch(() => ({}))
    return error ? `${error.code}: ${error.message}` : `The node answers ${answer.status}.`
  } catch {
    return 'The node cannot be reached.'
  }
}

// follow keeps live up to date while the page is visible. Closing a page hides it first.
export function follow() {
  tabs.addEventListener('message', onSharedEvent)
  document.addEventListener('visibilitychange', connect)
  connect()
}
