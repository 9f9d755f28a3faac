// This file gives the charts their values: the last 15 minutes from the events, and longer ranges from the node's history of a day.

import { get, poll } from './api.js'
import { h } from './dom.js'
import { live, now, series } from './live.js'

const ranges = [
  { name: '15m', label: '15 min', axis: ['15 min ago', '10', '5', 'now'] },
  { name: '3h', label: '3 h', axis: ['3 h ago', '2', '1', 'now'], hours: 3 },
  { name: '24h', label: '24 h', axis: ['24 h ago', '16', '8', 'now'], hours: 24 },
]
let range = ranges[0] // kept while the user visits other pages

// history returns the choice of a range, and the values in it, of the queue with a key or, with '', of all. onChange is called when there
// are other values.
export function history(key, onChange, leaving) {
  let day = null // the last answer of the node
  let problem = ''
  const load = poll(15000, async () => {
    try {
      day = await get(key === '' ? '/v1/history' : `/v1/queues/${key}/history`, leaving)
      problem = day.in.length === 0 ? 'No history is kept: nothing has happened yet, or 500 other queues need more attention.' : ''
    } catch (error) {
      problem = error.message
    }
    onChange()
  })
  const choose = (r) => {
    range = r
    if (range.hours) load(true)
    onChange()
  }
  const el = h('fieldset', { class: 'choice' }, h('legend', { class: 'hidden' }, 'Range of the charts'), ranges.map((r) => [
    h('input', { type: 'radio', name: 'range', id: `range-${r.name}`, checked: r === range, on: { change: () => choose(r) } }),
    h('label', { for: `range-${r.name}` }, r.label),
  ]))

  // view returns what the charts show. They have room for so many slots, the last of which begins at end. values returns those of a part,
  // the newest last; there may be fewer than slots.
  function view() {
    if (!range.hours) return { ...range, slots: live.samples, step: live.step, end: now(), values: (part) => series(key, part), problem: '' }
    load()
    const step = day?.stepSeconds ?? 300
    const slots = (range.hours * 3600) / step
    const end = day?.in.length > 0 ? day.from + (day.in.length - 1) * step * 1000 : now()
    return { ...range, slots, step, end, values: (part) => day?.[part].slice(-slots) ?? [], problem }
  }
  return { el, view }
}
