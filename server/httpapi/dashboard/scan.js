import { get } from './api.js'

// A step that finds little is followed by a larger one. The node looks at a bounded number of jobs for each that is asked for.
const firstCount = 200
const countMax = 1000

// Scan reads lists with cursors, step by step. Each path has a query. name is the field of the answers with the items.
// keeps tells which items it returns. A step asks for at most pageSize of them.
export class Scan {
  steps = 0
  silentNodes = new Set() // IDs of the nodes that did not answer

  constructor(paths, name, keeps = () => true, pageSize = countMax) {
    this.name = name
    this.keeps = keeps
    this.pageSize = pageSize
    this.open = paths.map((path) => ({ path, cursor: '0', count: Math.min(firstCount, pageSize) }))
  }

  get done() {
    return this.open.length === 0
  }

  // next returns the items of the next step. If it fails or signal aborts it, the step can be repeated.
  async next(signal) {
    const pages = await Promise.all(this.open.map(({ path, cursor, count }) => get(`${path}&cursor=${encodeURIComponent(cursor)}&count=${count}`, signal)))
    signal.throwIfAborted()
    this.steps++
    this.open = this.open.map(({ path }, i) => ({ path, cursor: pages[i].cursor, count: this.pageSize })).filter(({ cursor }) => cursor !== '0')
    for (const id of pages.flatMap((page) => page.incomplete ?? [])) this.silentNodes.add(id)
    return pages.flatMap((page) => page[this.name]).filter(this.keeps)
  }
}

// Page is like a Scan, for a list that has only one page.
export class Page {
  steps = 0
  silentNodes = new Set()
  done = false

  constructor(path, name) {
    this.path = path
    this.name = name
  }

  async next(signal) {
    const page = await get(this.path, signal)
    signal.throwIfAborted()
    this.steps = 1
    this.done = true
    this.silentNodes = new Set(page.incomplete)
    return page[this.name]
  }
}

// restAfter returns how many milliseconds to wait before a scan is repeated, so that an open page keeps the nodes busy for
// at most a tenth of the time.
export const restAfter = (took) => Math.max(900, 10 * took)

// A body is read again after two seconds at the earliest, and one of 4 MiB after ten.
const restMin = 2000 // milliseconds
const charactersPerMillisecond = 420

// restAfterBody returns how many milliseconds to wait before a body that changes is read again.
export const restAfterBody = (body) => Math.max(restMin, body.length / charactersPerMillisecond)
