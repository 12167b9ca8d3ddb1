import { fuzz } from '@cluster/testing/support/fuzz'
import { expect } from 'vitest'
import { findHeaderValue, parseHeaderLines, parseRequestLine, validateRequestHead } from '../../src/parse-head.ts'

const head = (...lines: readonly string[]): string => `${lines.join('\r\n')}\r\n\r\n`

fuzz(import.meta.url, {
  examples: [
    head('GET /v2/keys/a?wait=true HTTP/1.1', 'Host: 127.0.0.1:2379', 'Accept-Encoding: gzip'),
    head('PUT /v2/keys/%C3%A9 HTTP/1.1', 'Host: [::1]', 'Content-Length: 7', 'Expect: 100-continue'),
    head('POST http://a.example/x HTTP/1.1', 'host:a.example', 'Transfer-Encoding: chunked', 'Connection: close, x'),
    head('GET / HTTP/1.0', 'Connection: keep-alive'),
  ],
  words: [
    '\r\n',
    '\r',
    '\n',
    '\r\n ',
    ':',
    ' ',
    '\t',
    '%',
    '%2',
    '//',
    'Content-Length: 1\r\n',
    'chunked, chunked',
    '\0',
    '\xff',
  ],
  check: (text) => {
    const lineEnd = text.indexOf('\r\n')
    const end = text.indexOf('\r\n\r\n', lineEnd)
    if (lineEnd === -1 || end === -1) return 'no head'
    const line = parseRequestLine(text, 0, lineEnd)
    const block = parseHeaderLines(text.slice(lineEnd + 2, end + 4))
    if (line.kind === 'refusal') return line.reason
    if (block.kind === 'refusal') return block.reason
    const refusal = validateRequestHead(line, block)
    if (refusal !== undefined) return refusal.reason

    // Nothing that was let through can be read in another way by whoever reads it next.
    expect(line.method).toMatch(/^[!#$%&'*+.^_`|~\w-]+$/)
    expect(line.target).toMatch(/^\/[^\0-\x20\x7f]*$/)
    const lines = block.text.split('\r\n').slice(0, -2)
    expect(block.positions).toHaveLength(lines.length * 4)
    expect(lines.filter((each) => !/^[!#$%&'*+.^_`|~\w-]+:[^\0-\x08\x0a-\x1f\x7f]*$/.test(each))).toEqual([])
    const names = lines.slice(0, 20).map((each) => each.slice(0, each.indexOf(':')).toLowerCase())
    expect(names.filter((name) => findHeaderValue(block, name) === undefined)).toEqual([])
    const lengths = lines.filter((each) => /^content-length:/i.test(each))
    const codings = lines.filter((each) => /^transfer-encoding:/i.test(each))
    expect(lengths.length + codings.length).toBeLessThanOrEqual(1)
    expect([block.contentLengthBytes !== -1, block.isChunked]).toEqual([lengths.length === 1, codings.length === 1])
    return `${line.minorVersion} ${Math.min(9, lines.length)} ${block.isChunked} ${block.wantsClose}`
  },
})
