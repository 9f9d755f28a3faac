// This file shows the steps of a task on its page.

import { badge, h, refill, text } from './dom.js'
import { count, jobLink, plural, shortJob, span, time } from './format.js'
import { ofBatch } from './jobprogress.js'
import { field, oneLine } from './json.js'
import { now } from './live.js'
import { numberOf, waitOf } from './stepstate.js'

const textMax = 300 // characters of a name or a value; the body has the rest

const clipped = (s) => (s.length > textMax ? `${s.slice(0, textMax)}…` : s)

const code = (value) => h('code', null, clipped(oneLine(value)))

const batchLink = ({ batch }) => h('a', { href: jobLink(batch), title: batch, class: 'mono' }, shortJob(batch))

// countsOf returns how the tasks of an ended batch have ended.
function countsOf({ value }) {
  const batch = Object.fromEntries(['total', 'done', 'dead', 'unknown'].map((name) => [name, numberOf(field(value, name))]))
  return Object.values(batch).some(Number.isNaN) ? code(value) : ofBatch({ batch })[0]
}

// looks has, by kind, the badge and the details of a step. waits says whether the job waits at this step. A job may also have been
// buried, cancelled or delivered early there.
const looks = {
  step: (step) => [badge('done', 'good'), oneLine(step.value) !== 'null' && code(step.value)],
  cursor: (step) => [badge('cursor'), code(step.value)],
  sleep(step, waits) {
    const state = waits ? badge('sleeping', 'busy') : step.until <= now() ? badge('slept', 'good') : badge('sleep')
    return [state, `until ${time(step.until)}`]
  },
  batch(step, waits) {
    const link = ['batch ', batchLink(step)]
    if (step.value !== undefined) return [badge('done', 'good'), [link, h('br'), countsOf(step)]]
    return [waits ? badge('waiting', 'busy') : badge('begun'), [link, step.total >= 0 && ` · ${plural(step.total, 'task')}`]]
  },
}

function item(step, waits) {
  const [state, details] = looks[step.kind](step, waits)
  return h('li', null, h('b', null, clipped(step.name)), state, h('span', null, details))
}

// waitNotice returns the line that says until when a job sleeps, or for which batch it waits.
export function waitNotice() {
  const rest = h('span')
  const el = h('p', { id: 'wait', class: 'problem calm', hidden: true })
  const words = (step) => (step.kind === 'sleep' ? ['Sleeps until ', h('b', null, time(step.until))] : ['Waits for the batch ', batchLink(step)])
  return {
    el,
    update(job) {
      const step = waitOf(job)
      el.hidden = !step
      if (el.hidden) return
      refill(el, step, () => [words(step), rest, ', at the step ', h('b', null, clipped(step.name)), '.'])
      text(rest, step.kind === 'sleep' ? ` (in ${span(step.until - now())})` : '')
    },
  }
}

// stepList returns the section with the steps of a job. A long list opens at its end, where the task is.
export function stepList() {
  const number = h('span', { class: 'muted' })
  const list = h('ol', { class: 'card steps', tabindex: 0, 'aria-label': 'Steps' })
  const el = h('section', { id: 'steps', hidden: true }, h('h2', null, 'Steps ', number), list)
  let drawn = [] // what the list depends on
  return {
    el,
    update(job) {
      el.hidden = !job.steps?.length
      if (el.hidden) return
      const wait = waitOf(job)
      const latest = [job.steps, wait, job.steps.filter((step) => step.until > now()).length]
      if (latest.every((part, i) => part === drawn[i])) return
      drawn = latest
      const isAtEnd = list.scrollTop + list.clientHeight >= list.scrollHeight - 1
      text(number, count(job.steps.length))
      list.replaceChildren(...job.steps.map((step) => item(step, step === wait)))
      if (isAtEnd) list.scrollTop = list.scrollHeight
    },
  }
}
