import { get, poll } from './api.js'
import { badge, cut, h, keyed, refill, row, say, table, text } from './dom.js'
import { count, key } from './format.js'
import { obstacleName } from './options.js'
import { pager } from './pager.js'

const columns = [
  { name: 'group', label: 'Group', class: 'first' }, { name: 'len', label: 'Queued', num: true }, { name: 'active', label: 'Leased', num: true },
  { name: 'jobs', label: 'All jobs', num: true }, { name: 'waits', label: 'Why it waits' },
]

const groupKey = (g) => g.groupKey ?? key(g.group)

// before returns an escaped key that sorts just before a text, so that the page after it begins with that text. Its last byte
// is one less, followed by a byte that no UTF-8 has.
function before(typed) {
  const raw = [...new TextEncoder().encode(typed)]
  const last = raw.pop()
  return [...raw, ...(last > 0 ? [last - 1, 0xff] : [])].map((b) => `%${b.toString(16).padStart(2, '0')}`).join('')
}

function makeRow(g) {
  const r = row(columns)
  cut(r.cells.group.appendChild(h('span', { class: 'clip' })), g.group || '(no group)')
  return r
}

function updateRow({ cells }, g) {
  for (const name of ['len', 'active', 'jobs']) text(cells[name], count(g[name]))
  refill(cells.waits, g.waitsFor, () => (g.waitsFor === 'none' ? '–' : badge(obstacleName(g.waitsFor), 'warn')))
}

// groupList returns the groups of the queue with the key k. It reads only the page that it shows.
export function groupList(k, leaving) {
  const t = table('Groups', columns)
  const problem = h('p', { class: 'problem', hidden: true })
  const empty = h('p', { class: 'empty', hidden: true })
  const card = h('div', { class: 'card', hidden: true }, t.el, empty)
  const pages = pager(20, () => load(true))
  const from = h('input', { id: 'group-from', type: 'search', placeholder: 'Go to a group', autocomplete: 'off', autocapitalize: 'none', on: { input: () => pages.jump(from.value ? before(from.value) : undefined) } })
  const el = h('div', { id: 'groups' }, h('label', { class: 'hidden', for: from.id }, 'Go to a group'), from, problem, card, pages.el)

  const load = poll(2000, async () => {
    try {
      const query = pages.query()
      const { groups, more } = await get(`/v1/queues/${k}/groups?${query}`, leaving)
      if (query !== pages.query()) return
      keyed(t.body, groups, groupKey, makeRow, updateRow)
      pages.update(more && groupKey(groups.at(-1)))
      t.el.hidden = groups.length === 0
      say(empty, groups.length > 0 ? '' : pages.isFirst() ? 'No group has jobs.' : 'No group from here on has jobs.')
      card.hidden = false
      say(problem, '')
    } catch (error) {
      say(problem, error.message)
    }
  })

  return { el, update: load, reload: () => load(true) }
}
