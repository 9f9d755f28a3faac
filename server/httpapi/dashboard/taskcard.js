// This file shows a task with all its arguments.

import { h } from './dom.js'
import { count } from './format.js'
import { taskLink } from './summary.js'

const argsMax = 1000 // a body may have a million

// taskCard returns the card of a task. args are those of callOf.
export function taskCard(name, args = []) {
  const shown = args.slice(0, argsMax).map(([label, value], i) => [h('dt', null, label || String(i + 1)), h('dd', null, h('code', null, value))])
  return h('div', { class: 'card call' }, taskLink(name),
    args.length > 0 && h('dl', null, shown),
    args.length > argsMax && h('p', { class: 'muted' }, `The body has ${count(args.length - argsMax)} more.`))
}
