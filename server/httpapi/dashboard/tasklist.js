// This file shows a long list of job IDs, one page at a time. It reads only the jobs on that page.

import { poll } from './api.js'
import { button, h, keyed, table, text } from './dom.js'
import { count } from './format.js'
import { jobReader } from './jobread.js'
import { columnsFor, jobRow, updateJobRow } from './jobrow.js'
import { showSummary } from './summary.js'

const pageSize = 10
const readEvery = 3000 // milliseconds
const columns = columnsFor('tasks')

function makeRow(id, leaving) {
  const r = jobRow(columns, { id, body: '' }, {})
  r.box.remove()
  r.read = jobReader(id, leaving)
  return r
}

// accept takes the job of a row. A settled row is not read again.
function accept(r, job) {
  if (!r.hasBody) r.batch = showSummary(r.cells.body, job, {})
  r.hasBody = true
  r.job = job
  r.settled = job.state === 'finished'
}

// fail takes the reason why the job of a row cannot be read.
function fail(r, error) {
  if (!error.status && r.job) return // the page reports a lost connection
  r.job = error.status === 404 ? { state: 'gone' } : { state: 'unreadable', problem: error.message }
  r.settled = error.status === 404 || error.status === 403
}

// startAfterChange returns where a page begins in a new list: at the first of its own or later IDs that is still there.
function startAfterChange(start, before, after) {
  if (start === 0) return 0
  const places = new Map(after.map((id, i) => [id, i]))
  const first = before.slice(start).find((id) => places.has(id))
  return places.get(first) ?? Math.max(0, after.length - pageSize)
}

// taskList returns a table of tasks. If the control with the focus disappears, home gets the focus. leaving is a signal that ends its work.
export function taskList(caption, home, leaving) {
  const tasks = table(caption, columns)
  const card = h('div', { class: 'card' }, tasks.el)
  const back = button('Previous page', () => turn(-pageSize), 'browse')
  const forward = button('Next page', () => turn(pageSize), 'browse')
  const range = h('span', { class: 'muted' })
  const pages = h('div', { class: 'buttons pager', role: 'group', 'aria-label': `Pages of ${caption.toLowerCase()}` }, back, forward, range)
  const el = h('div', { class: 'task-list' }, card, pages)
  let ids = []
  let start = 0
  let rows = new Map() // of the page, by ID

  // One request at a time, so that those of the page itself do not wait.
  const load = poll(readEvery, async () => {
    for (const [id, r] of rows) {
      if (leaving.aborted) return
      if (r.settled || !rows.has(id)) continue
      await r.read().then((job) => accept(r, job), (error) => fail(r, error))
      updateJobRow(r, r.job)
    }
  })

  function turn(by) {
    start = Math.max(0, start + by)
    draw()
  }

  function draw() {
    const focused = el.contains(document.activeElement) ? document.activeElement : null
    const page = ids.slice(start, start + pageSize)
    const hasNewRows = page.some((id) => !rows.has(id))
    rows = new Map(page.map((id) => [id, rows.get(id) ?? makeRow(id, leaving)]))
    keyed(tasks.body, page, (id) => id, (id) => rows.get(id), (r) => r.job && updateJobRow(r, r.job))
    el.hidden = page.length === 0
    back.disabled = start === 0
    forward.disabled = start + pageSize >= ids.length
    pages.hidden = back.disabled && forward.disabled
    text(range, `${count(start + 1)}–${count(start + page.length)} of ${count(ids.length)}`)
    if (focused && (focused.disabled || !focused.checkVisibility())) home.focus({ preventScroll: true })
    load(hasNewRows)
  }

  return {
    el,
    update(latest) {
      if (latest !== ids) start = startAfterChange(start, ids, latest)
      ids = latest
      draw()
    },
  }
}
