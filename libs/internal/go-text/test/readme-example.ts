import { goQuote, parseFirstGoJson, parseGoDuration, renderGoDuration, renderGoJson } from '@cluster/go-text'

console.log(renderGoJson({ command: 'a && b', size: 3 }))
console.log(goQuote('caf\u00e9\t\u00a0'))
console.log(parseGoDuration('1h30m'), renderGoDuration(174_840.5))

const body = parseFirstGoJson('{"name": web}')
if (!body.ok) console.log(body.error)
