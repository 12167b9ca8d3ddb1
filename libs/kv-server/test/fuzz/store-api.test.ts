import { fuzz } from '@cluster/testing/support/fuzz'
import { expect } from 'vitest'
import { parseRole, parseUserFields, renderRole } from '../../src/auth/records.ts'
import { emptyKeysFormFields, parseFormFieldsInto, parseValueOnlyForm } from '../../src/v2/form.ts'
import { decodePeerUrls } from '../../src/v2/peer-urls.ts'
import { createTestApi } from '../test-api.ts'

const formType = 'application/x-www-form-urlencoded'

/** Lines with method and target, with the content type, and the body. */
fuzz(import.meta.url, {
  examples: [
    'GET /v2/keys/a?wait=true&recursive=true&stream=true&waitIndex=3\n\n',
    'GET /v2/keys/?quorum=true&sorted=true&recursive=1\n\n',
    `PUT /v2/keys/a/b%20c\n${formType}\nvalue=1&ttl=10&prevExist=false`,
    `PUT /v2/keys/a?prevValue=x&prevIndex=7\n${formType}; charset="utf-8"\nvalue=a+b%C3%A9`,
    `PUT /v2/keys/a\n${formType}\nrefresh=true&ttl=5&prevExist=true`,
    `POST /v2/keys/q\n${formType}\nvalue=1`,
    'DELETE /v2/keys/a?recursive=true&dir=true\n\n',
    'PUT /v2/auth/users/bob\n\n{"user":"bob","password":"pw","roles":["a"],"grant":null,"revoke":[]}',
    'PUT /v2/auth/roles/r\n\n{"role":"r","permissions":{"kv":{"read":["/a/*"],"write":null}},"grant":{"kv":{}}}',
    'POST /v2/members\napplication/json\n{"peerURLs":["http://127.0.0.1:2380","https://[::1]:1"]}',
  ],
  words: [
    '%',
    '%2f',
    '%00',
    '..',
    '//',
    '/',
    '&',
    ';',
    '=',
    '+',
    'true',
    'value=',
    '\\u0000',
    '\\ud800',
    '"',
    '{',
    '[',
    'null',
    '\xff',
  ],
  check: (input) => {
    const [line = '', type = '', ...rest] = input.split('\n')
    const [method = '', target = ''] = line.split(' ')
    const body = rest.join('\n')
    const api = createTestApi()
    api.send('PUT /v2/keys/a value=1')
    api.send('PUT /v2/keys/d/e value=1')
    const exchange = api.ask({ method, target, body, headers: { 'content-type': type } })
    api.settle()
    const { answer } = exchange
    expect(answer).toBeDefined()
    // Errors of the keys are JSON, whatever they quote.
    if (answer?.headers['X-Etcd-Index'] === '0' && method !== 'HEAD') JSON.parse(answer.body)

    // The short way to a value is the long way's.
    const [value, form] = [parseValueOnlyForm(body), emptyKeysFormFields()]
    if (value !== undefined) expect([parseFormFieldsInto(form, body), form.value]).toEqual([undefined, value])

    const role = parseRole(body)
    if (role !== undefined) expect(parseRole(renderRole(role))).toEqual(role)
    const [user, urls] = [parseUserFields(body), decodePeerUrls(body)]
    const code = /"errorCode":(\d+)/.exec(answer?.body ?? '')?.[1]
    return `${answer?.status} ${code} ${role === undefined} ${user === undefined} ${urls.ok}`
  },
})
