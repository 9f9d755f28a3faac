// This file shows a stack trace. That of a Python task begins with the frames of Disqo's worker, which would push the user's own out of sight.

import { attr, button, fill, h, text } from './dom.js'
import { plural } from './format.js'

// A frame is a line with its file, and the lines below that are indented further. The bars are those of an ExceptionGroup.
const frames = /^([ |]+)File "(.*)", line \d+.*(?:\n\1 .*)*\n?/gm

// The package is known by its inner folders, because the user's project may be in a folder "disqo" too.
const packageFolder = /^[ |]+File "((?:.*[\\/])?disqo[\\/])_(?:worker|tasks)[\\/]\w+\.py", line /m

// fold returns the parts of a trace: texts, and {indent, frames} for each run of the package's frames. It returns null if there are
// no such frames, or no others.
function fold(trace) {
  const folder = packageFolder.exec(trace)?.[1]
  const all = folder ? [...trace.matchAll(frames)] : []
  const ours = all.filter(([, , file]) => file.startsWith(folder))
  if (ours.length === all.length) return null
  const parts = []
  let at = 0
  for (const { 0: frame, 1: indent, index } of ours) {
    if (index > at || at === 0) parts.push(trace.slice(at, index), { indent, frames: 0 })
    parts.at(-1).frames++
    at = index + frame.length
  }
  return [...parts, trace.slice(at)]
}

const drawPart = (part) => (typeof part === 'string' ? part : h('span', { class: 'folded' }, `${part.indent}… ${plural(part.frames, 'frame')} of disqo\n`))

// traceView returns a trace, and a button that shows all of it if frames are left out.
export function traceView(trace) {
  const out = h('pre', { id: 'trace', tabindex: 0, 'aria-label': 'Trace' }, trace)
  const parts = fold(trace)
  if (!parts) return out
  let isWhole = false
  const toggle = button('', () => {
    isWhole = !isWhole
    draw()
  }, 'browse')
  attr(toggle, 'aria-controls', 'trace')

  function draw() {
    fill(out, isWhole ? trace : parts.map(drawPart))
    text(toggle, isWhole ? 'Hide the frames of disqo' : 'Show the whole trace')
  }

  draw()
  return [out, toggle]
}
