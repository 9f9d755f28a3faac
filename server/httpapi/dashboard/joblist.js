import { incomplete, mayAct, notice } from './api.js'
import { actionState, apply, isOpenBatch } from './bulk.js'
import { button, h, keyed, say, table, text } from './dom.js'
import { count, plural } from './format.js'
import { jobQuery } from './jobquery.js'
import { columnsFor, dueAt, jobRow, updateJobRow } from './jobrow.js'
import { now } from './live.js'
import { progress } from './progress.js'
import { Page, Scan, restAfter } from './scan.js'
import { selection } from './selection.js'
import { maySleep, readSteps } from './stepstate.js'
import { loadSummary } from './summary.js'

const pageSize = 50
const sortedMax = 150 // a list is read this far at first, so that a short one is complete and can be sorted
const selectedMax = 1_000_000 // IDs in the memory of the browser

// The order of a complete list that the node has not sorted, by the state of its jobs.
const newestFirst = { words: 'latest first', rank: (j) => -(j.endedAt || j.diedAt || j.failedAt || j.ctime / 1e6) }
const orders = {
  queued: { words: 'oldest first', rank: (j) => j.ctime },
  active: { words: 'longest leased first', rank: (j) => j.worker?.since ?? j.ctime / 1e6 },
  scheduled: { words: 'soonest first', rank: dueAt },
  delayed: { words: 'soonest first', rank: dueAt },
}

// listed returns a job of a scan as a list needs it. QPEEK has no state.
const listed = (job) => ({ state: 'queued', ...job, readAt: now(), steps: maySleep(job) ? readSteps(job) : null })

// jobList returns a table of jobs, which the user can select and change. Its options are:
//
//   query     which jobs it lists; see jobQuery
//   peek      if set, the path of the only page that it shows; query is still what "all matches" means
//   state     of its jobs, which decides the columns: a state, "next", "members" or "any"
//   none      the text for an empty list
//   wanted    a text to mark
//   repeats   whether it reads the jobs again from time to time
//   onChange  is called after the user has changed jobs
//   leaving   a signal that ends its work
export function jobList({ query, peek, state, none, wanted, repeats, onChange, leaving }) {
  const columns = columnsFor(state)
  const list = { wanted, within: { queue: query.queue, state: query.state } }
  const order = orders[query.state] ?? newestFirst
  const jobs = table('Jobs', columns)
  const work = progress(leaving)
  const chosen = selection({ changed: draw, selectAll, act })
  const status = h('span', { class: 'muted', role: 'status' })
  const warning = h('p', { class: 'problem warn', role: 'status', hidden: true })
  const empty = h('p', { class: 'empty' })
  const more = button('Show more', showMore, 'browse')
  const batches = new Set() // the IDs of the open batches that the user could select
  let pass = null // the one in the table; null until the first event
  let limit = pageSize // of the rows
  let outcome = null // of the last reading that the user started; null while it runs
  let changing = false // an action or "Select all matches" is running
  let repeatAt = 0

  function newPass() {
    const { paths, order: nodeOrder, keeps } = jobQuery(query)
    const scan = peek ? new Page(peek, 'jobs') : new Scan(nodeOrder ? paths.map((path) => `${path}&${nodeOrder}=true`) : paths, 'jobs', keeps)
    return { paths, nodeOrder, keeps, scan, found: new Map(), sorted: Boolean(nodeOrder) }
  }

  // read continues a pass until it has enough jobs, or all.
  async function read(p, enough, signal, afterStep) {
    while (!p.scan.done && p.found.size <= enough) {
      for (const job of await p.scan.next(signal)) p.found.set(job.id, listed(job))
      afterStep?.()
    }
    if (!p.scan.done || p.sorted || peek || limit > pageSize) return // rows must not move after "Show more"
    p.found = new Map([...p.found].sort(([, a], [, b]) => order.rank(a) - order.rank(b)))
    p.sorted = true
  }

  // timed runs a task of work, and sets when the list may be read again.
  async function timed(task) {
    const begun = performance.now()
    const result = await work.run(task)
    if (result !== 'replaced') repeatAt = performance.now() + restAfter(Math.min(performance.now() - begun, result === 'done' ? Infinity : 300))
    return result
  }

  // load reads the jobs of the table, and shows them as they arrive.
  async function load() {
    outcome = null
    const result = await timed((signal, show) => {
      const tell = () => {
        show(`Searching: ${count(pass.found.size)} found in ${plural(pass.scan.steps, 'step')}`)
        draw()
      }
      tell()
      return read(pass, Math.max(sortedMax, limit), signal, tell)
    })
    outcome = result === 'replaced' ? outcome : result
    draw()
  }

  // repeat reads the jobs again, and replaces the table at the end.
  async function repeat() {
    const fresh = newPass()
    const result = await timed((signal) => read(fresh, sortedMax, signal))
    if (result !== 'done' || !chosen.isEmpty() || limit > pageSize) return
    pass = fresh
    outcome = result
    draw()
  }

  function reload() {
    pass = newPass()
    limit = pageSize
    chosen.replace(new Map())
    return load()
  }

  function showMore() {
    if (pass.found.size > limit) limit += pageSize
    load()
  }

  async function change(task) {
    changing = true
    outcome ??= 'stopped' // the task replaces the reading
    draw()
    await work.run(task)
    changing = false
  }

  // selectAll finds all matches first. So the user sees their number before anything happens, and later jobs are spared.
  async function selectAll() {
    await change(async (signal, show) => {
      const scan = new Scan(pass.paths, 'jobs', pass.keeps)
      const states = new Map()
      while (!scan.done && states.size < selectedMax) {
        show(`Selecting: ${count(states.size)} found`)
        for (const job of await scan.next(signal)) {
          states.set(job.id, actionState(job.truncated ? { ...listed(job), steps: pass.found.get(job.id)?.steps } : listed(job)))
          if (isOpenBatch(job)) batches.add(job.id)
        }
      }
      if (!scan.done) notice(`Only the first ${count(states.size)} matches are selected.`, 'bad')
      if (scan.silentNodes.size > 0) notice(`The selection may lack jobs. ${incomplete(scan.silentNodes)}`, 'bad')
      chosen.replace(states)
    })
    draw()
  }

  async function act(action, states) {
    const chosenBatches = [...batches].filter((id) => states.has(id)).length
    if (action.confirm && !await action.confirm([...states.values()], chosenBatches)) return
    await change((signal, show) => apply(action, [...states.keys()], signal, show))
    if (leaving.aborted) return
    el.focus({ preventScroll: true }) // the button is about to disappear
    onChange?.()
    reload()
  }

  function makeRow(job) {
    const r = jobRow(columns, job, list)
    if (isOpenBatch(job)) batches.add(job.id)
    r.box.addEventListener('change', () => chosen.set([r.job], r.box.checked))
    return r
  }

  // loadSteps reads the steps that are cut off from a large body. Each new sleep or batch changes the size of that.
  function loadSteps(r, job) {
    r.bodyBytes = job.bodyBytes
    loadSummary(r.cells.body, job.id, list).then((whole) => {
      if (!whole) return
      r.steps = readSteps(whole)
      updateRow(r, r.job)
    })
  }

  function updateRow(r, job) {
    r.job = job
    if (job.truncated && maySleep(job)) {
      job.steps = r.steps
      if (job.bodyBytes !== r.bodyBytes) loadSteps(r, job)
    }
    r.box.checked = chosen.has(job.id)
    r.box.hidden = !mayAct()
    updateJobRow(r, job, wanted)
  }

  function describe(shown) {
    const { scan, found, sorted, nodeOrder } = pass
    if (shown === 0 || outcome === null) return ''
    if (state === 'members') return `The first ${plural(shown, 'member')}, lowest score first`
    if (peek) return `The next ${plural(shown, 'job')}`
    if (!scan.done && nodeOrder) return `The ${nodeOrder} ${count(shown)}`
    if (!scan.done) return outcome === 'done' ? `The first ${count(shown)} found` : `Stopped with ${count(found.size)} found`
    return `${shown < found.size ? `${count(shown)} of ` : ''}${plural(found.size, 'job')}${sorted && shown > 1 ? `, ${order.words}` : ''}`
  }

  function emptyText() {
    if (pass.scan.done) return pass.scan.silentNodes.size > 0 ? 'The nodes that answered have no such job.' : none
    return { stopped: 'Stopped before anything was found.', failed: '' }[outcome] ?? 'Loading…'
  }

  function draw() {
    const rows = [...pass.found.values()].slice(0, limit)
    const complete = pass.scan.done && pass.found.size <= limit
    keyed(jobs.body, rows, (job) => job.id, makeRow, updateRow)
    jobs.el.hidden = rows.length === 0
    say(empty, rows.length === 0 ? emptyText() : '')
    card.hidden = jobs.el.hidden && empty.hidden
    say(warning, incomplete(pass.scan.silentNodes))
    text(status, describe(rows.length))
    chosen.update(rows, complete && !(peek && rows.length === pageSize), changing)
    const hasHiddenRows = pass.found.size > limit
    more.hidden = complete || changing || (outcome === null && !hasHiddenRows)
    text(more, hasHiddenRows ? 'Show more' : outcome === 'failed' ? 'Try again' : 'Continue')
  }

  const card = h('div', { class: 'card' }, jobs.el, empty)
  const el = h('div', { id: 'jobs', tabindex: -1 }, h('div', { class: 'toolbar' }, chosen.el, work.el, status), work.problem, warning, card, more)
  return {
    el,
    reload,
    update() {
      const untouched = chosen.isEmpty() && limit === pageSize && outcome !== 'stopped'
      if (!pass) reload()
      else if (repeats && untouched && !work.busy() && performance.now() >= repeatAt) repeat()
      draw()
    },
  }
}
