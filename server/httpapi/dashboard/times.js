import { get, incomplete, poll } from './api.js'
import { h, say, text } from './dom.js'
import { plural, span } from './format.js'

const kinds = { waiting: ['Waiting time', 'From when a job is queued until a worker gets it'], running: ['Running time', 'From when a worker gets a job until it answers'] }
const percentiles = { P50: 'median', P90: '90 %', P99: '99 %' }

// queueTimes returns the percentiles of how long the recent jobs of the queue with the key k have waited and run.
export function queueTimes(k, leaving) {
  const values = {}
  const line = (kind) => h('p', { id: `${kind}-time`, title: kinds[kind][1] }, h('span', null, kinds[kind][0]), ' ', Object.entries(percentiles).map(([name, label]) => (
    [h('span', { class: 'percentile' }, h('span', { class: 'muted' }, label), ' ', values[kind + name] = h('b', null, '–')), ' '])), values[kind] = h('small'))
  const warning = h('small', { hidden: true })
  const el = h('div', { id: 'times' }, Object.keys(kinds).map(line), warning)

  // The list of jobs shows the errors that both get.
  const update = poll(5000, async () => {
    const times = await get(`/v1/queues/${k}/times?cluster=true`, leaving).catch(() => null)
    if (!times) return
    for (const kind of Object.keys(kinds)) {
      const samples = times[`${kind}Samples`]
      for (const name of Object.keys(percentiles)) text(values[kind + name], samples > 0 ? span(times[kind + name]) : '–')
      text(values[kind], samples > 0 ? `of ${plural(samples, 'recent job')}` : '')
    }
    say(warning, incomplete(times.incomplete))
  })
  return { el, update }
}
