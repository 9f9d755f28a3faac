// This file formats and reads JSON without JSON.parse's losses: numbers keep their digits, and objects keep duplicate
// keys and their order.

const tokens = /"[^"\\]*(?:\\.[^"\\]*)*"|[{[]\s*[}\]]|[{}[\],:]|[^\s{}[\],:"]+/g

// depthMax limits indentation and recursion, because a body may be a million brackets.
export const depthMax = 64

// isJSON reports whether a text is a JSON object or array.
export function isJSON(text) {
  try {
    return /^\s*[{[]/.test(text) && JSON.parse(text) !== null
  } catch {
    return false
  }
}

// indent adds line breaks and indentation to valid JSON, and changes nothing else.
export function indent(json) {
  let out = ''
  let depth = 0
  const line = () => (depth > depthMax ? '' : `\n${'  '.repeat(depth)}`)
  for (const [token] of json.matchAll(tokens)) {
    if (token === '{' || token === '[') {
      depth++
      out += token + line()
    } else if (token === '}' || token === ']') {
      depth--
      out += line() + token
    } else if (token === ',') {
      out += token + line()
    } else if (token[0] === '{' || token[0] === '[') {
      out += token[0] + token.at(-1) // an empty one, without its spaces
    } else {
      out += token === ':' ? ': ' : token
    }
  }
  return out
}

// A value is a string, an array of values, a Literal or Fields.

// Literal is shown as it is: a number, true, null, or the name of a constant.
export class Literal {
  constructor(text) {
    this.text = text
  }
}

// Fields is an object: a list of [key, value], and maybe the name of its class.
export class Fields {
  constructor(entries, name = '') {
    this.entries = entries
    this.name = name
  }
}

// field returns the value of a key, or undefined if there is none or value is no object. Of duplicate keys the last one
// counts, as it does for the workers.
export const field = (value, key) => (value instanceof Fields ? value.entries.findLast(([k]) => k === key)?.[1] : undefined)

// parse returns the value of a JSON text. It throws if the text is invalid or nested too deeply.
export function parse(json) {
  JSON.parse(json)
  const rest = json.matchAll(tokens)
  const next = () => rest.next().value[0]
  function items(read) {
    const list = []
    do list.push(read())
    while (next() === ',')
    return list
  }
  function value(depth) {
    if (depth > depthMax) throw new RangeError('nested too deeply')
    const token = next()
    if (token === '[') return items(() => value(depth + 1))
    if (token === '{') return new Fields(items(() => entry(depth + 1)))
    if (token[0] === '[') return []
    if (token[0] === '{') return new Fields([])
    return token[0] === '"' ? JSON.parse(token) : new Literal(token)
  }
  function entry(depth) {
    const key = JSON.parse(next())
    next() // the colon
    return [key, value(depth)]
  }
  return value(0)
}

// oneLine formats a value for people.
export function oneLine(value) {
  if (value instanceof Literal) return value.text
  if (Array.isArray(value)) return `[${value.map(oneLine).join(', ')}]`
  if (value instanceof Fields) return `${value.name && `${value.name} `}{${value.entries.map(([k, v]) => `${k}: ${oneLine(v)}`).join(', ')}}`
  return JSON.stringify(value)
}
