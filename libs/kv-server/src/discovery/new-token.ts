/**
 * `/new?size=N` creates a discovery directory for N members, and answers with its URL. Unlike on discovery.etcd.io, a GET
 * does not: a web page can cause one that cannot be told from a program's, as for an image.
 */

import { randomBytes } from 'node:crypto'
import type { Authorizer, RouteHandler } from '../http/api-ports.ts'
import { respondMethodNotAllowed, respondNoPermission, respondPlainError, respondText } from '../http/plain-answers.ts'
import { createKeyCommand } from '../replica/commands.ts'
import type { Replica } from '../replica/replica.ts'
import { describeProposalFailure } from '../v2/errors.ts'

const registryKey = '/_etcd/registry'

/** Serves `/new`, which creates a discovery token. The client needs write permission for the token's key. */
export function createDiscoveryTokenHandler(replica: Pick<Replica, 'propose'>, authorizer: Authorizer): RouteHandler {
  return (exchange, _path, query) => {
    if (exchange.method !== 'POST' && exchange.method !== 'PUT')
      return respondMethodNotAllowed(exchange, 'POST,PUT', 'a new discovery URL is a write: use curl -X POST')
    const form = Buffer.from(exchange.body.subarray(0, 1024)).toString()
    const size = new URLSearchParams(`${form}&${query}`).get('size') ?? '3'
    if (!/^[1-9]\d?$/.test(size)) return respondPlainError(exchange, 400, 'size must be a number from 1 to 99\n')
    const { peer } = exchange
    const host = exchange.header('host')
    if (peer.kind !== 'tcp' || host === undefined) {
      return respondPlainError(exchange, 400, 'ask at the address that the new members will use\n')
    }
    const directory = `${registryKey}/${randomBytes(16).toString('hex')}`
    const url = `${peer.isSecure === true ? 'https' : 'http'}://${host}/v2/keys${directory}`
    const key = `${directory}/_config/size`
    authorizer.check(exchange, { kind: 'key', key, isWrite: true, isRecursive: false }, (permission) => {
      if (permission !== 'allowed') return respondNoPermission(exchange, permission)
      replica.propose(createKeyCommand(`/1${key}`, size), (settled) => {
        if (settled.kind === 'applied' && settled.outcome.kind !== 'refused') return respondText(exchange, 200, url)
        const why =
          settled.kind === 'failed' ? describeProposalFailure(settled.failure) : `${registryKey} is no directory`
        respondPlainError(exchange, 500, `Unable to generate token: ${why}\n`)
      })
    })
  }
}
