import { Fields, Literal, depthMax } from './json.js'

// unserialize reads the output of PHP's serialize() as a value of json.js. It throws if the text is anything else.
export function unserialize(text) {
  const data = new TextEncoder().encode(text) // lengths count bytes
  const decoder = new TextDecoder()
  let at = 0

  function take(n) {
    if (!(n >= 0 && at + n <= data.length)) throw new SyntaxError('the text ends too early')
    at += n
    return decoder.decode(data.subarray(at - n, at))
  }
  function expect(wanted) {
    if (take(wanted.length) !== wanted) throw new SyntaxError(`${wanted} is missing`)
  }
  function until(end) {
    const part = take(data.indexOf(end.charCodeAt(0), at) - at)
    at++
    return part
  }
  // counted reads a length and so many bytes between two marks, as in 3:"abc";
  function counted(open, close) {
    const n = Number(until(':'))
    expect(open)
    const part = take(n)
    expect(close)
    return part
  }
  function entries(depth) {
    const list = []
    const n = Number(until(':'))
    expect('{')
    while (list.length < n) {
      const key = value(depth + 1)
      list.push([key instanceof Literal ? key.text : String(key), value(depth + 1)])
    }
    expect('}')
    return list
  }
  function array(depth) {
    const list = entries(depth)
    return list.every(([key], i) => key === String(i)) ? list.map(([, v]) => v) : new Fields(list)
  }
  // The name of a property that is not public starts with its class or *, between two null bytes.
  function object(depth) {
    const name = counted('"', '":')
    return new Fields(entries(depth).map(([key, v]) => [key.replace(/^\0[^\0]*\0/, ''), v]), name)
  }
  function value(depth) {
    if (depth > depthMax) throw new RangeError('nested too deeply')
    switch (take(2)) {
      case 'N;': return new Literal('null')
      case 'b:': return new Literal(String(until(';') === '1'))
      case 'i:': case 'd:': return new Literal(until(';'))
      case 'r:': case 'R:': return new Literal(`(reference ${until(';')})`)
      case 's:': return counted('"', '";')
      case 'E:': return new Literal(counted('"', '";').replace(':', '::'))
      case 'C:': return new Literal(`${counted('"', '":')} {${counted('{', '}')}}`) // a class with a format of its own
      case 'a:': return array(depth)
      case 'O:': return object(depth)
      default: throw new SyntaxError('an unknown type')
    }
  }
  return value(0)
}
