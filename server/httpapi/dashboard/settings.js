import { act, ask, mayAct } from './api.js'
import { button, cut, h, keyed, row, say, table, text } from './dom.js'
import { listing } from './lists.js'
import { nodeName } from './live.js'
import { describe, hiddenText } from './options.js'
import { pager } from './pager.js'
import { editSettings, patternKey } from './settingsform.js'

const columns = [{ name: 'pattern', label: 'Queue or pattern', class: 'first pattern' }, { name: 'options', label: 'Settings', class: 'said' }, { name: 'do', label: 'Do', class: 'do' }]

const hint = 'Limits, quotas and defaults for queues, in the whole cluster. In a pattern, * stands for any text and ? for one character; beside them, [a-c] stands for one of these. Only the most specific pattern applies.'

// settings is the view of #/settings.
export function settings() {
  const t = table('Settings of queues', columns)
  const empty = h('p', { class: 'empty', hidden: true }, 'There are no settings. They can limit the rate of a queue, keep its jobs in order, or give it a quota.')
  const reload = () => view.update(true)
  const pages = pager(100, reload)
  const edit = async (setting) => await editSettings(setting) && reload()
  const add = button('Add settings…', () => edit(), 'primary')
  add.hidden = true

  async function remove(s) {
    const then = s.configuredAt ? 'They come from a configuration file, and return when that node restarts.' : 'Its queues get those of a configuration file or of the next pattern that matches, or none.'
    if (!await ask(`Remove the settings of ${s.pattern}?`, `${then} Jobs that wait for a limit may be delivered at once.`, 'Remove', { dangerous: true })) return
    await act('DELETE', `/v1/settings/${patternKey(s)}`, 'Removed.')
    reload()
  }

  function makeRow(s) {
    const r = row(columns)
    const name = /[*?]/.test(s.pattern) ? h('span', { class: 'clip' }) : h('a', { class: 'clip', href: `#/queue/${patternKey(s)}` })
    cut(name, s.pattern)
    r.cells.pattern.append(name)
    r.words = h('span')
    r.source = h('small')
    r.hides = h('small')
    r.cells.options.append(r.words, r.source, r.hides)
    r.cells.do.append(h('div', { class: 'buttons' }, button('Edit…', () => edit(r.setting)), button('Remove…', () => remove(r.setting), 'danger')))
    return r
  }

  function draw({ settings: list, more, mayChange }) {
    t.el.hidden = list.length === 0
    empty.hidden = list.length > 0 || !pages.isFirst()
    pages.update(more && patternKey(list.at(-1)))
    keyed(t.body, list, patternKey, makeRow, (r, s) => {
      r.setting = s
      text(r.words, describe(s.options))
      say(r.hides, hiddenText(s))
      say(r.source, s.configuredAt ? `From the configuration of ${nodeName(s.configuredAt)}` : '')
    })
    add.hidden = !mayAct() || !mayChange
    for (const tr of t.el.rows) tr.lastChild.hidden = add.hidden
  }

  const view = listing('Settings', hint, () => `/v1/settings?${pages.query()}`, 2000, h('div', null, h('div', { class: 'card' }, t.el, empty), pages.el), draw, add)
  return view
}
