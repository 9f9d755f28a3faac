// This file shows the tasks of a batch on its page, and leads from a task back to its batch.

import { isParked, placeInBatch, readBatch } from './batchstate.js'
import { h, keyed, refill, say, text } from './dom.js'
import { count, jobLink, key, plural, searchLink, shortJob } from './format.js'
import { restAfterBody } from './scan.js'
import { callOf } from './task.js'
import { taskCard } from './taskcard.js'
import { taskList } from './tasklist.js'

const queuesMax = 10 // that are named for the tasks that are not yet added

const versionOf = (job) => JSON.stringify([job.batch, job.state, job.outcome])

const queueLink = (name) => (name === '' ? '(no queue)' : h('a', { href: `#/queue/${key(name)}` }, name))

const sum = (unadded) => unadded.reduce((n, [, tasks]) => n + tasks, 0)

// taskSection returns a section with a title, a number, a note and a list of tasks.
function taskSection(id, title, leaving) {
  const number = h('span', { class: 'muted' })
  const note = h('p', { class: 'muted' })
  const el = h('section', { id, tabindex: -1, 'aria-label': title }, h('h2', null, `${title} `, number), note)
  const list = taskList(title, el, leaving)
  el.append(list.el)
  return {
    el,
    update(total, ids, remark) {
      text(number, count(total))
      say(note, remark)
      list.update(ids)
    },
  }
}

function deadNote({ dead, failed }) {
  if (dead <= failed.length) return ''
  const listed = failed.length === 0 ? 'None of them is listed' : `Only ${count(failed.length)} of them ${failed.length === 1 ? 'is' : 'are'} listed`
  return `${listed}. A batch keeps the IDs of its first 1,000 dead tasks, and workers of version 0.6 keep none.`
}

function unfinishedNote(job, { waiting, unadded }) {
  if (waiting.length + unadded.length === 0) return 'No task is left.'
  if (waiting.length === 0) return ''
  if (job.state === 'finished') return 'The batch has ended without counting these tasks. They may still run.'
  return job.state === 'dead' ? 'The batch counts these tasks only after it is retried. They may still run.' : 'A task that has just ended stays here until the batch has counted it.'
}

// unaddedTasks returns the card that counts the tasks that are not yet added, by queue.
function unaddedTasks() {
  const title = h('b')
  const queues = h('ul')
  const others = h('p', { class: 'muted' })
  const el = h('div', { id: 'unadded', class: 'card' }, title, queues, others)

  function make([queue]) {
    const number = h('span')
    return { el: h('li', null, number, ' for ', queueLink(queue)), number }
  }

  return {
    el,
    update(job, unadded) {
      const rest = unadded.slice(queuesMax)
      el.hidden = unadded.length === 0
      text(title, `${plural(sum(unadded), 'task')} ${job.state === 'finished' ? 'never' : 'not yet'} added`)
      keyed(queues, unadded.slice(0, queuesMax), ([queue]) => queue, make, (r, [, tasks]) => text(r.number, count(tasks)))
      say(others, rest.length === 0 ? '' : `and ${count(sum(rest))} for ${plural(rest.length, 'other queue')}`)
    },
  }
}

// fateOfFinal says when and where the final task is added.
function fateOfFinal(job, final) {
  const queue = queueLink(final.queue)
  if (job.state !== 'finished') return ['It is added to ', queue, ' when all tasks have ended.']
  if (job.outcome !== 'done') return ['The batch has ended before adding it to ', queue, '.']
  return ['It was added to ', queue, '. ', h('a', { href: searchLink({ text: `${job.id}:then` }) }, 'Search for its job')]
}

// finalTask returns the section with the final task.
function finalTask() {
  const fate = h('p', { class: 'muted' })
  const card = h('div')
  return {
    el: h('section', { id: 'final' }, h('h2', null, 'Final task'), fate, card),
    update(job, final) {
      refill(fate, JSON.stringify([job.outcome, final?.queue]), () => (final ? fateOfFinal(job, final) : 'The body has no readable final task.'))
      refill(card, final?.body, () => final && taskCard(final.task, callOf(final)?.args))
    },
  }
}

// batchTasks returns the sections with the dead, unfinished and final tasks of a batch. leaving is a signal that ends their work.
export function batchTasks(leaving) {
  const problem = h('p', { class: 'problem', role: 'status', hidden: true })
  const dead = taskSection('dead-tasks', 'Dead tasks', leaving)
  const unfinished = taskSection('unfinished-tasks', 'Unfinished tasks', leaving)
  const unadded = unaddedTasks()
  const final = finalTask()
  const sections = h('div', null, dead.el, unfinished.el, final.el)
  unfinished.el.append(unadded.el)
  let source = null // the last answer with a body
  let state = null // in that body, if it is a batch
  let restUntil = 0

  return {
    el: h('div', { id: 'batch' }, problem, sections),

    // wantsBody reports whether the next reading of a job should include its body. Adding tasks changes neither the counts nor
    // the state of the job, so the body is also read while a worker has tasks to add.
    wantsBody(job) {
      const isOtherJob = !job.batch && !state
      if (isOtherJob || performance.now() < restUntil) return false
      if (versionOf(job) !== versionOf(source)) return true
      return state.unadded.length > 0 && (job.state === 'active' || isParked(job))
    },

    // read takes a job with its body. A NACK can turn any job into a batch, and back.
    read(job) {
      source = job
      state = job.batch ? readBatch(job) : null
      restUntil = performance.now() + restAfterBody(job.body)
    },

    update() {
      sections.hidden = !state?.readable
      if (!state) return
      say(problem, state.readable ? state.error && `The batch cannot go on: ${state.error}` : 'The body of this batch is not valid JSON, so its tasks cannot be listed.')
      const deadTasks = Math.max(state.dead, state.failed.length)
      dead.el.hidden = deadTasks === 0
      dead.update(deadTasks, state.failed, deadNote(state))
      unfinished.update(state.waiting.length + sum(state.unadded), state.waiting, unfinishedNote(source, state))
      unadded.update(source, state.unadded)
      final.update(source, state.final)
    },
  }
}

// drawBatchLink links a task to its batch, and hides el if the job is in none.
export function drawBatchLink(el, job) {
  const place = placeInBatch(job)
  el.hidden = place === null
  if (el.hidden) return
  const link = () => h('a', { href: jobLink(place.batch), title: place.batch, class: 'mono' }, shortJob(place.batch))
  refill(el, job.unique, () => [place.number ? `Task number ${place.number}` : 'The final task', ' of the batch ', link()])
}
