// This file has the warning about jobs that have expired unfinished.

import { button, h, keyed, say, text } from './dom.js'
import { plural, span } from './format.js'
import { live, now } from './live.js'

const listedMax = 5
const dismissedMax = 100
const storageKey = 'expired'

// dismissed has, by the key of a queue, the time of the last expiry that the user has dismissed.
let dismissed = new Map()
try {
  dismissed = new Map(JSON.parse(localStorage.getItem(storageKey)))
} catch {
  // the browser allows no storage
}

function dismiss(list) {
  for (const e of list) dismissed.set(e.key, e.at)
  dismissed = new Map([...dismissed].sort((a, b) => b[1] - a[1]).slice(0, dismissedMax))
  try {
    localStorage.setItem(storageKey, JSON.stringify([...dismissed]))
  } catch {
    // the warning returns with the next page load
  }
}

function makeItem(e) {
  const words = h('span')
  return { el: h('li', null, h('a', { href: `#/queue/${e.key}` }, e.name), words), words }
}

// expiryWarning returns the warning for the queue with the key k, or without k for all queues.
export function expiryWarning(k) {
  const items = h('ul')
  const rest = h('p')
  const current = () => (live.node.expired ?? []).filter((e) => (k === undefined || e.key === k) && e.at > (dismissed.get(e.key) ?? 0))
  const close = button('Dismiss', () => {
    dismiss(current())
    update()
  })
  const el = h('div', { id: 'expired', class: 'problem warn', hidden: true },
    h('div', null, h('b', null, 'Jobs have expired before they were done.'), items, rest,
      h('p', null, 'To save the jobs that still wait, keep expired jobs as dead jobs (ONEXPIRE dead) in the queue ', h('a', { href: '#/settings' }, 'settings'),
        '. Without that, they are lost. Then add workers, or raise the TTL of new jobs.')),
    close)

  function update() {
    const list = current()
    el.hidden = list.length === 0
    keyed(items, list.slice(0, listedMax), (e) => e.key, makeItem, (r, e) => text(r.words, `: at least ${plural(e.jobs, 'job')}, noticed ${span(Math.max(1000, now() - e.at), 1)} ago`))
    say(rest, list.length > listedMax ? 'The logs of the nodes name more queues.' : '')
  }

  return { el, update }
}
