import { act, ask, get, mayAct, notice } from './api.js'
import { attr, button, cut, h, keyed, row, table, text } from './dom.js'
import { client, count, jobLink, key, plural, queueKey, time } from './format.js'
import { listing } from './lists.js'
import { live } from './live.js'
import { editSchedule } from './scheduleform.js'

const schedulesPage = 100 // how many rows "Show more" adds
const schedulesMax = 1000 // in an answer

// updateSkips says which runs of a schedule have added no job. That is a warning until a later run adds one.
function updateSkips(r, s) {
  r.skipped.hidden = !s.skipped
  if (!s.skipped) return
  const isCurrent = s.lastSkipped >= s.last
  r.skipped.classList.toggle('warning', isCurrent)
  text(r.skips, `Skipped ${plural(s.skipped, 'run')}, last at ${time(s.lastSkipped * 1000)}: ${s.skipReason}.`)
  r.holder.hidden = !isCurrent || !s.skipJob
  if (s.skipJob) attr(r.holder, 'href', jobLink(s.skipJob))
}

export function schedules() {
  const columns = [
    { name: 'name', label: 'Schedule', class: 'first' }, { name: 'when', label: 'When', class: 'when' }, { name: 'job', label: 'Queue and job', class: 'adds' },
    { name: 'next', label: 'Next run', class: 'time' }, { name: 'last', label: 'Last run', class: 'time' }, { name: 'runs', label: 'Runs', num: true }, { name: 'do', label: 'Do', class: 'do' },
  ]
  const t = table('Schedules', columns)
  const example = h('code')
  const empty = h('div', { class: 'empty', hidden: true }, h('p', null, 'There is no schedule. This command adds one, for 3:30 each day:'), example)
  const rest = h('p', { class: 'muted', hidden: true }, `These are the first ${count(schedulesMax)}. The command SCHEDULES lists all.`)
  let shown = schedulesPage
  const more = button('Show more', () => {
    shown = Math.min(shown + schedulesPage, schedulesMax)
    view.update(true)
  }, 'browse')
  more.hidden = true
  const keyOf = (s) => s.nameKey ?? key(s.name)

  // edit changes a schedule, or adds one if s is undefined. The list has only the start of each body.
  async function edit(s) {
    try {
      if (await editSchedule(s && await get(`/v1/schedules/${keyOf(s)}`))) view.update(true)
    } catch (error) {
      notice(error.message, 'bad')
    }
  }

  const add = button('Add a schedule…', () => edit(), 'primary')
  add.hidden = true

  async function run(s) {
    await act('POST', `/v1/schedules/${keyOf(s)}:run`, ({ id }) => ['Added ', h('a', { href: jobLink(id) }, 'a job'), '.'])
    view.update(true)
  }

  async function remove(s) {
    if (!await ask(`Delete ${s.name}?`, 'This schedule adds no more jobs. Those that it has added stay.', 'Delete', { dangerous: true })) return
    await act('DELETE', `/v1/schedules/${keyOf(s)}`, 'Deleted.')
    view.update(true)
  }

  function makeRow(s) {
    const r = row(columns)
    r.name = r.cells.name.appendChild(h('span', { class: 'clip' }))
    r.when = r.cells.when.appendChild(h('span', { class: 'clip mono' }))
    r.warning = h('small', { class: 'clip warning' })
    r.cells.when.append(r.warning)
    r.skips = h('span')
    r.holder = h('a', null, 'Show that job')
    r.skipped = r.cells.when.appendChild(h('small', { class: 'skipped' }, r.skips, ' ', r.holder))
    r.link = h('a')
    r.body = h('code')
    r.options = h('small')
    r.cells.job.append(r.link, r.body, r.options)
    r.cells.do.append(h('div', { class: 'buttons' }, button('Run now', () => run(s)), button('Edit…', () => edit(s)), button('Delete…', () => remove(s), 'danger')))
    return r
  }

  function updateRow(r, s) {
    const { cells } = r
    cut(r.name, s.name)
    cut(r.when, s.when)
    r.warning.hidden = !s.warning
    cut(r.warning, s.warning ? `Warning: ${s.warning}` : '')
    updateSkips(r, s)
    cut(r.link, s.queue)
    attr(r.link, 'href', `#/queue/${queueKey(s)}`)
    cut(r.body, s.body === '' ? '""' : s.body)
    cut(r.options, [...s.options, ...(s.catchUp ? ['CATCHUP'] : []), ...(s.noCatchUp ? ['NOCATCHUP'] : [])].join(' '))
    text(cells.next, s.next === 0 ? 'never' : time(s.next * 1000))
    text(cells.last, s.last === 0 ? '–' : time(s.last * 1000))
    text(cells.runs, count(s.runs))
    cells.do.hidden = !mayAct()
  }

  const path = () => `/v1/schedules?count=${Math.min(shown + 1, schedulesMax)}`
  const view = listing('Schedules', 'At these times, the cluster adds a job to a queue. The next and the last run are shown in the time zone of your browser.', path, 2000,
    h('div', null, h('div', { class: 'card' }, t.el, empty), more, rest), ({ schedules: list }) => {
      t.el.hidden = list.length === 0
      empty.hidden = list.length > 0
      text(example, `redis-cli -p ${client(live.node.address).split(':').pop()} SCHEDULE nightly "30 3 * * *" reports "run" 0`)
      more.hidden = list.length <= shown
      rest.hidden = list.length < schedulesMax
      t.el.querySelector('th:last-child').hidden = add.hidden = !mayAct()
      keyed(t.body, list.slice(0, shown), keyOf, makeRow, updateRow)
    }, add)
  return view
}
