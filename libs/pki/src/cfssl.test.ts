import { describe, expect, it } from 'vitest'
import { readCfsslProfile, readCfsslRequest, renderCfsslOutput } from './cfssl.ts'

const refusedWith = (code: string): unknown => expect.objectContaining({ code })

describe('a request', () => {
  it('as in the guides for etcd', () => {
    const json = `{
      "CN": "core-01", "hosts": ["core-01.example.org", "10.0.0.1", ""],
      "key": { "algo": "rsa", "size": 2048 },
      "names": [{ "C": "US", "L": "CA", "O": "example", "ST": "San Francisco" }]
    }`
    expect(readCfsslRequest(json)).toEqual({
      subject: [
        ['C', 'US'],
        ['ST', 'San Francisco'],
        ['L', 'CA'],
        ['O', 'example'],
        ['CN', 'core-01'],
      ],
      names: ['core-01.example.org', '10.0.0.1'],
      keyType: 'rsa-2048',
      lifetimeMs: undefined,
    })
  })

  it('of an authority, with its life and nothing else', () => {
    const request = readCfsslRequest('{ "CN": "root", "hosts": null, "ca": { "expiry": "87600h" } }')
    expect(request).toEqual({
      subject: [['CN', 'root']],
      names: [],
      keyType: 'ecdsa-p256',
      lifetimeMs: 87_600 * 3_600_000,
    })
  })

  it.each([
    ['{ "key": { "algo": "rsa", "size": 1024 } }', 'pki/weak-key'],
    ['{ "key": { "algo": "dsa" } }', 'pki/weak-key'],
    ['{ "hosts": "core-01" }', 'pki/malformed'],
    ['{ "ca": { "expiry": "ten years" } }', 'pki/malformed'],
    ['[]', 'pki/malformed'],
    ['-----BEGIN', 'pki/malformed'],
  ])('is refused: %s', (json, code) => expect(() => readCfsslRequest(json)).toThrowError(refusedWith(code)))
})

describe('a signing profile', () => {
  const config = JSON.stringify({
    signing: {
      default: { expiry: '168h' },
      profiles: {
        server: { expiry: '8760h', usages: ['signing', 'key encipherment', 'server auth'] },
        peer: { usages: ['signing', 'key encipherment', 'server auth', 'client auth'] },
        code: { expiry: '8760h', usages: ['code signing'] },
        middle: { expiry: '8760h', usages: ['cert sign'], ca_constraint: { is_ca: true } },
      },
    },
  })

  it('says purpose and life', () => {
    expect(readCfsslProfile(config, 'server')).toEqual({ purposes: ['server'], lifetimeMs: 8760 * 3_600_000 })
    expect(readCfsslProfile(config, 'peer')).toEqual({ purposes: ['server', 'client'], lifetimeMs: 168 * 3_600_000 })
  })

  it.each([undefined, 'code', 'middle', 'missing'])('that is not for TLS is refused: %s', (name) => {
    expect(() => readCfsslProfile(config, name)).toThrowError(refusedWith('pki/not-allowed'))
  })
})

describe('an answer', () => {
  it('is JSON with the keys that cfssljson reads', () => {
    const answer = { cert: 'c\n', csr: '', key: 'k\n' }
    expect(JSON.parse(renderCfsslOutput(answer))).toEqual(answer)
  })

  it('that is given in place of a request, and damaged, is refused without a trace of its key', () => {
    const broken = '{"key": "-----BEGIN PRIVATE KEY-----canary", oops'
    expect(() => readCfsslRequest(broken)).toThrowError(refusedWith('pki/malformed'))
    const thrown = ((): unknown => {
      try {
        return readCfsslRequest(broken)
      } catch (error) {
        return error
      }
    })()
    expect(thrown instanceof Error && `${thrown.stack}${JSON.stringify(thrown.cause)}`).not.toContain('canary')
  })
})
