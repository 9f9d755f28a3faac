import { attr, h, say, text } from './dom.js'
import { count, rate, tick, time } from './format.js'
import { history } from './history.js'
import { isRate, live, series } from './live.js'

// linePath returns the SVG path of a line through the values. The last value is at the right edge, and the width has room for so many
// slots. A single value is a dot.
function linePath(values, slots, width, height, highest) {
  const step = width / (slots - 1)
  const first = slots - values.length
  const points = values.map((v, i) => `${((first + i) * step).toFixed(1)} ${(height - (v / highest) * height).toFixed(1)}`)
  return points.length === 0 ? '' : `M${points[0]}L${points.join('L')}`
}

// areaPath returns the SVG path of the area below a line.
function areaPath(values, slots, line, width, height) {
  if (values.length === 0) return ''
  const left = ((slots - values.length) * width) / (slots - 1)
  return `${line}L${width} ${height}L${left.toFixed(1)} ${height}Z`
}

// spark returns a small chart of the jobs that came to a queue, left it, and failed.
export function spark() {
  const parts = ['in', 'out', 'failed']
  const lines = parts.map((part) => h('path', { class: `line ${part}` }))
  const el = h('svg', { class: 'spark', viewBox: '0 -1 100 26', preserveAspectRatio: 'none', role: 'img' }, lines)
  return {
    el,
    update(key) {
      const values = parts.map((part) => series(key, part))
      const highest = Math.max(1, ...values.flat())
      const shown = (i) => parts[i] !== 'failed' || values[i].some((v) => v > 0)
      lines.forEach((line, i) => attr(line, 'd', shown(i) && linePath(values[i], live.samples, 100, 24, highest)))
      attr(el, 'aria-label', `last 15 minutes, at most ${rate(highest)} a second`)
    },
  }
}

// roundUp returns the next round number that is not smaller than n.
function roundUp(n) {
  const size = 10 ** Math.floor(Math.log10(n))
  return [1, 2, 5, 10].map((f) => f * size).find((f) => f >= n)
}

const format = (part, v) => (isRate(part) ? rate(v) : count(v))

// chart returns a chart with a line for each of some parts, which labels has by name. The area below the first line is filled.
function chart(title, labels) {
  const [width, height] = [900, 120]
  const parts = Object.keys(labels)
  const paths = parts.map((part) => h('path', { class: `line ${part}` }))
  const area = h('path', { class: `area ${parts[0]}` })
  const cursor = h('line', { class: 'cursor', y1: 0, y2: height, visibility: 'hidden' })
  const grid = [0, 0.5, 1].map((f) => h('line', { class: 'grid', x1: 0, x2: width, y1: height * f, y2: height * f }))
  const svg = h('svg', { viewBox: `0 0 ${width} ${height}`, preserveAspectRatio: 'none', role: 'img' }, grid, area, paths, cursor)
  const values = parts.map(() => h('b'))
  const [when, top, middle] = [h('span', { class: 'muted' }), h('span'), h('span')]
  const ticks = [0, 1, 2, 3].map(() => h('span'))
  let shown = null // the view of history.js, the values of each line, and the current numbers
  let pointed = null // position of the pointer, in slots before the last; null: outside

  function legend() {
    const { view, lines, current } = shown
    parts.forEach((part, i) => text(values[i], format(part, pointed === null ? current[part] : lines[i].at(-1 - pointed) ?? 0)))
    text(when, pointed === null ? '' : time(view.end - pointed * view.step * 1000).slice(11, view.step < 60 ? 19 : 16))
  }
  svg.addEventListener('pointermove', (e) => {
    if (!shown) return
    const box = svg.getBoundingClientRect()
    const last = shown.view.slots - 1
    const at = Math.max(0, Math.min(last, Math.round(((e.clientX - box.left) / box.width) * last)))
    pointed = last - at
    attr(cursor, 'x1', (at / last) * width)
    attr(cursor, 'x2', (at / last) * width)
    attr(cursor, 'visibility', 'visible')
    legend()
  })
  svg.addEventListener('pointerleave', () => {
    pointed = null
    attr(cursor, 'visibility', 'hidden')
    if (shown) legend()
  })
  const el = h('figure', { class: 'chart' },
    h('figcaption', null, parts.map((part, i) => h('span', { class: `key ${part}` }, `${labels[part]} `, values[i], isRate(part) && ' /s')), when),
    h('div', { class: 'plot' }, h('div', { class: 'axis y', 'aria-hidden': 'true' }, top, middle, h('span', null, '0')), svg),
    h('div', { class: 'axis x', 'aria-hidden': 'true' }, ticks))
  return {
    el,
    update(view, current) {
      const lines = parts.map(view.values)
      shown = { view, lines, current }
      const most = Math.max(0, ...lines.flat())
      const highest = roundUp(isRate(parts[0]) && most > 0 ? Math.max(0.01, most) : Math.max(2, most))
      lines.forEach((line, i) => attr(paths[i], 'd', linePath(line, view.slots, width, height, highest)))
      attr(area, 'd', areaPath(lines[0], view.slots, paths[0].getAttribute('d'), width, height))
      text(top, tick(highest))
      text(middle, tick(highest / 2))
      ticks.forEach((span, i) => text(span, view.axis[i]))
      attr(svg, 'aria-label', `${title} in the last ${view.label}, now ${parts.map((part) => `${part} ${format(part, current[part])}`).join(', ')}`)
      legend()
    },
  }
}

// charts returns the charts of the queue with a key, or with '' of all, and the choice of their range. beside is shown next to that.
export function charts(key, leaving, beside) {
  const all = [
    chart('Jobs', { queued: 'Queued', retrying: 'Retrying' }), chart('Jobs a second', { in: 'In', out: 'Out' }), chart('Outcomes a second', { done: 'Done', failed: 'Failed' }),
  ]
  const source = history(key, draw, leaving)
  const problem = h('p', { class: 'muted', role: 'status', hidden: true })
  let current = null

  function draw() {
    const view = source.view()
    say(problem, view.problem)
    for (const c of all) c.update(view, current)
  }
  return {
    el: h('div', { class: 'history' }, h('div', { class: 'charts' }, all.map((c) => c.el)), h('div', { class: 'below' }, beside, problem, source.el)),
    // update takes the totals of the moment.
    update(totals) {
      current = totals
      draw()
    },
  }
}

// meter returns a bar that shows which share of a limit is used.
export function meter(label, warnAbove = 0.75) {
  const bar = h('span', { class: 'bar' })
  const el = h('span', { class: 'meter', role: 'meter', 'aria-label': label, 'aria-valuemin': 0, 'aria-valuemax': 100 }, bar)
  return {
    el,
    update(share) {
      const percent = Math.round(Math.min(1, share) * 100)
      attr(el, 'aria-valuenow', percent)
      bar.style.width = `${percent}%`
      bar.className = `bar ${share > 0.95 ? 'bad' : share > warnAbove ? 'warn' : ''}`
    },
  }
}
