import { act, ask, changedMessage, idsBody, incomplete, jobPath, mayAct, poll } from './api.js'
import { batchTasks, drawBatchLink } from './batch.js'
import { isParked } from './batchstate.js'
import { actionState, appliesTo, cancel, isOpenBatch, remove, runNow } from './bulk.js'
import { badge, button, fill, h, keyed, refill, say, setTitle, text } from './dom.js'
import { crashBadge, lastFailure } from './failure.js'
import { count, queueKey, searchLink, shortNode, span, time } from './format.js'
import { jobProgress, ofBatch, ofWorker } from './jobprogress.js'
import { jobReader } from './jobread.js'
import { hasRecovered, scoreText, stateBadge, stateWord, workerName } from './jobrow.js'
import { live, nodeName, now } from './live.js'
import { stepList, waitNotice } from './steps.js'
import { waitOf } from './stepstate.js'
import { callOf } from './task.js'
import { taskCard } from './taskcard.js'
import { drawTimeline } from './timeline.js'
import { viewer } from './viewer.js'

const seconds = (v) => `${count(v)} s`

// The fields of SHOW, in the order in which they are shown: [label, format].
const fields = {
  queue: ['Queue'], score: ['Score', scoreText], state: ['State'], outcome: ['Outcome'], worker: ['Worker', workerName], node: ['Node', nodeName], unique: ['Key'], group: ['Group'],
  ctime: ['Added', (v) => time(v / 1e6)], diedAt: ['Died', time], endedAt: ['Ended', time], priority: ['Priority'], tries: ['Failed tries'],
  maxTries: ['Tries allowed', (v) => (v === 0 ? 'no limit' : count(v))], nacks: ['Nacks'], additionalDeliveries: ['Redeliveries'],
  retry: ['Retry', (v) => (v === 0 ? '0 s: at most once' : seconds(v))], ttl: ['TTL left', seconds], delay: ['Delay', seconds], keep: ['Keep', seconds],
  backoffBase: ['Back-off from', seconds], backoffMax: ['Back-off to', seconds], backingOff: ['Backing off', (v) => (v ? 'yes' : 'no')], repl: ['Copies wanted'],
  generation: ['Generation'], nextRequeueWithin: ['Requeued within', span], nextAwakeWithin: ['Next awake within', span],
}

// The fields that mean something for a member of a sorted set.
const memberFields = ['queue', 'score', 'state', 'node', 'ctime', 'repl']

function drawFacts(el, job) {
  const applies = (name) => (job[name] ?? '') !== '' && !(job.state === 'finished' && name === 'ttl')
  keyed(el, (job.score ? memberFields : Object.keys(fields)).filter(applies), (name) => name, (name) => {
    const value = name === 'queue' ? h('a', { href: `#/queue/${queueKey(job)}` }) : h('span')
    return { el: h('div', null, h('dt', null, fields[name][0]), h('dd', null, value)), value }
  }, (r, name) => {
    const [, format = typeof job[name] === 'number' ? count : String] = fields[name]
    text(r.value, format(job[name]))
  })
}

function copyOf(job, id) {
  const here = id === live.node.id
  const node = here ? live.node : live.node.peers.find((p) => p.id === id)
  const where = here ? 'this node' : node ? `${nodeName(id)} · ${node.state}` : 'not a member any more'
  return h('li', null, h('code', { title: id }, shortNode(id)), ' ', where, node?.zone ? ` · zone ${node.zone}` : '', job.nodesConfirmed?.includes(id) && [' ', badge('acknowledged there', 'good')])
}

// drawTask shows the task and arguments of a job, and hides el if it is no task.
function drawTask(el, job) {
  el.hidden = !job.task
  if (el.hidden) return
  const { framework, args } = callOf(job) ?? {}
  fill(el, h('h2', null, 'Task ', h('span', { class: 'muted' }, framework)), taskCard(job.task, args))
}

// buttonsOf returns what can be done with a job. reload is called after a change.
function buttonsOf(job, reload) {
  async function change(path, said, body) {
    await act('POST', path, changedMessage(said), body)
    reload()
  }
  const path = jobPath(job.id)
  const waits = job.state === 'queued' || job.state === 'delayed'
  const hasCopy = job.nodesDelivered?.includes(live.node.id) // NACK needs one
  const batches = isOpenBatch(job) ? 1 : 0
  const forJobs = [
    job.state === 'dead' && button('Retry', () => change(`${path}:kick?cluster=true`, 'Queued again.'), 'primary'),
    appliesTo(runNow, actionState(job)) && !isParked(job) && button('Run now', () => change('/v1/jobs:run', 'Queued.', idsBody([job.id])), 'primary'),
    job.state === 'active' && hasCopy && button('Nack', () => change(`${path}:nack`, 'Given back.')),
    waits && button('Promote…', async () => {
      const answer = await ask('Another priority', 'The lower, the sooner it is delivered.', 'Promote', { fields: [{ name: 'priority', label: 'Priority', type: 'number', min: 0, value: String(job.priority) }] })
      if (answer) change(`${path}:promote?cluster=true&priority=${encodeURIComponent(answer.priority)}`, 'Promoted.')
    }),
    (waits || job.state === 'active') && button('Bury…', async () => {
      const answer = await ask('Bury the job?', 'It is dead until somebody retries it.', 'Bury', { fields: [{ name: 'reason', label: job.reason ? 'Reason, if it shall replace the last one' : 'Reason', value: job.crashed ? 'kills its workers' : '' }] })
      if (answer) change(`${path}:bury?cluster=true${answer.reason && `&reason=${encodeURIComponent(answer.reason)}`}`, 'Buried.')
    }),
    appliesTo(cancel, job.state) && button(cancel.label, async () => {
      if (await cancel.confirm([job.state], batches)) change(cancel.path, 'Cancelled.', idsBody([job.id]))
    }, 'danger'),
  ]
  return [
    ...job.score ? [] : forJobs,
    button(remove.label, async () => {
      if (!await remove.confirm([job.state], batches)) return
      if (await act('POST', remove.path, changedMessage('Deleted.'), idsBody([job.id]))) location.hash = `#/queue/${queueKey(job)}`
    }, 'danger'),
  ]
}

const finishedEvery = 10000 // milliseconds between readings of a finished job, whose result may be large

export function job([id], leaving) {
  const name = h('span', null, id)
  const state = h('span', { class: 'badges' })
  const heading = h('h1', { class: 'mono' }, name, ' ', state)
  const subtitle = h('p', { id: 'job-id', class: 'muted mono', hidden: true }, id)
  const actions = h('div', { class: 'buttons', role: 'group', 'aria-label': 'What to do with the job' })
  const facts = h('dl', { class: 'facts' })
  const line = h('ol', { class: 'timeline' })
  const copies = h('ul', { class: 'copies' })
  const task = h('section', { id: 'task' })
  const progress = jobProgress((j) => (j.batch ? ofBatch(j) : ofWorker(j)))
  const progressTitle = h('h2')
  const running = h('section', { id: 'progress' }, progressTitle, h('div', { class: 'card' }, progress.el))
  const failure = lastFailure()
  const wait = waitNotice()
  const steps = stepList()
  const [body, result] = [viewer('Body'), viewer('Result')]
  const batch = batchTasks(leaving)
  const batchLink = h('p', { id: 'batch-link', class: 'muted', hidden: true })
  const raw = h('details', { id: 'raw', on: { toggle: () => drawRaw(known) } })
  const content = h('div')
  const problem = h('p', { class: 'empty', role: 'status' }, 'Loading…')
  const all = h('div', { class: 'columns', hidden: true },
    content,
    h('div', null, h('section', null, h('h2', null, 'Timeline'), line), h('section', null, h('h2', null, 'Fields'), facts), h('section', null, h('h2', null, 'Copies'), copies)))
  let gone = false // no node knows the job
  let known = null // the last answer, with the last body that was read

  const read = jobReader(id, leaving)
  const load = poll(900, async () => {
    try {
      accept(await read(known && batch.wantsBody(known)))
    } catch (error) {
      fail(error)
    }
  })

  // accept shows an answer. The first one has the body, and so do some later ones of a batch or a task.
  function accept(answer) {
    if (answer.body !== undefined) {
      batch.read(answer)
      if (!answer.batch && answer.body !== known?.body) drawTask(task, answer)
    }
    known = { body: known?.body, encoding: known?.encoding, ...answer }
    problem.className = 'problem warn'
    say(problem, incomplete(answer.incomplete))
    show(known)
  }

  // fail shows an error. What was read before stays on the page.
  function fail(error) {
    gone = error.status === 404
    actions.hidden = true
    problem.className = gone ? 'problem warn' : 'problem'
    say(problem, error.message)
    if (!gone) return
    fill(state, badge('gone'))
    wait.el.hidden = true
    if (known) text(problem, 'The job has ended or was deleted, and is not kept. This is how it was last seen.')
    else fill(problem, 'No node knows this job. It is done, was deleted or has expired; only jobs with KEEP stay after that. ', h('a', { href: searchLink({ text: id }) }, 'Search for the ID in other jobs'))
  }

  // drawRaw shows the result and the body. Those of a batch are formatted only while they are open, because its body is large and changes.
  function drawRaw(j) {
    if (j.batch && !raw.open) return
    result.update(j.result, j.resultEncoding)
    body.update(j.body, j.encoding)
  }

  // arrange returns the sections for a batch or for another job. A failure comes first, unless it is past.
  function arrange(isBatch, isPast) {
    const [failing, failed] = isPast ? [null, failure.el] : [failure.el, null]
    all.classList.toggle('batch', isBatch)
    text(progressTitle, isBatch ? 'Progress of the batch' : 'Progress')
    if (!isBatch) return [running, failing, task, steps.el, result.el, failed, body.el]
    fill(raw, h('summary', null, 'Raw JSON'), result.el, body.el)
    return [running, failing, batch.el, failed, raw]
  }

  function show(j) {
    const parked = isParked(j) || Boolean(waitOf(j))
    const recovered = hasRecovered(j)
    text(name, j.task ?? id)
    if (!leaving.aborted) setTitle(j.task ?? id)
    heading.classList.toggle('mono', !j.task)
    subtitle.hidden = !j.task
    all.hidden = false
    failure.update(j, recovered)
    const isPast = recovered && !failure.el.hidden // moving the sections takes the focus from them
    refill(content, `${Boolean(j.batch)} ${isPast}`, () => arrange(Boolean(j.batch), isPast))
    drawBatchLink(batchLink, j)
    actions.hidden = !mayAct()
    refill(state, `${stateWord(j)} ${j.crashes}`, () => [stateBadge(j), crashBadge(j, recovered)])
    progress.update(j)
    running.hidden = progress.el.hidden
    wait.update(j)
    steps.update(j)
    refill(actions, `${j.state} ${parked} ${j.priority} ${j.crashed} ${Boolean(j.reason)}`, () => buttonsOf(j, () => load(true)))
    if (j.batch) batch.update()
    drawRaw(j)
    drawTimeline(line, j)
    drawFacts(facts, { ...j, state: stateWord(j), backingOff: parked ? null : j.backingOff })
    const holders = (j.nodesDelivered ?? []).map((n) => copyOf(j, n))
    refill(copies, holders.map((li) => li.textContent).join(), () => holders)
  }

  return {
    el: h('div', null, h('div', { class: 'head' }, h('div', null, heading, subtitle), actions), batchLink, problem, wait.el, all),
    title: id,
    update() {
      const isFresh = known?.state === 'finished' && now() - known.readAt < finishedEvery
      if (isFresh && !batch.wantsBody(known)) show(known)
      else if (!gone) load()
    },
  }
}
