/** `lock` and `elect`. Both hold a key on a lease, which they revoke when they end. */
import { once } from 'node:events'
import { booleanFlag, integerFlag } from '@cluster/cli'
import type { EtcdApi } from '@cluster/etcd-api'
import type { CallOptions } from '@cluster/grpc'
import { badArguments, defineV3Command, failure, type V3Context } from './command.ts'
import { connect, isTransient, retryDelayMs } from './connection.ts'
import { keepAlive } from './keep-alive.ts'
import { getOutput } from './operations.ts'
import { checkFormat, keyValueLines, print, printLines } from './output.ts'
import { runProgram } from './run-program.ts'

const electionTtlSeconds = 60

/** The context of a lease. `lost` fires when the lease may have ended; `signal` fires then and on an interrupt. */
type Session = V3Context & { readonly lost: AbortSignal }

export const lock = defineV3Command({
  usage: 'NAME [-- PROGRAM [ARGUMENT...]]',
  description: [
    'Holds the lock until it is interrupted, or while PROGRAM runs. PROGRAM gets ETCD_LOCK_KEY, and ETCD_LOCK_REV as a',
    'fencing token. If the lock is lost, PROGRAM gets SIGTERM, but its children do not. After an interrupt, kvctl keeps',
    'the lock until PROGRAM ends.',
  ].join('\n'),
  flags: { ttl: integerFlag({ default: 10, help: 'Seconds after which the lock of a dead holder is free' }) },
  async run(outer, { flags, args: [name, ...program] }) {
    if (name === undefined) throw badArguments('lock takes a lock name argument and an optional command to execute')
    checkFormat(outer)
    let hasSucceeded = false
    await acquireAndHold(
      outer,
      flags.ttl,
      (api, lease, options) => api.lock({ name: Buffer.from(name), lease }, options),
      async (session, api, { key, header }) => {
        if (program.length === 0) return await printAndHold(session, api, key)
        session.signal.throwIfAborted()
        const variables = { ETCD_LOCK_KEY: Buffer.from(key).toString(), ETCD_LOCK_REV: String(header?.revision) }
        // An interrupt is not passed on, as in etcdctl: a shell would die of it and leave its command without the lock.
        const failed = await runProgram({ ...session, signal: session.lost }, program, variables)
        if (failed) throw failure(failed.reason, failed.exit)
        hasSucceeded = true
      },
    )
    if (program.length > 0 && !hasSucceeded) outer.signal.throwIfAborted()
  },
})

export const elect = defineV3Command({
  usage: 'NAME [PROPOSAL]',
  description: 'Waits to become the leader, prints its key and PROPOSAL, and resigns when it is interrupted.',
  flags: { listen: booleanFlag({ short: 'l', help: 'Print each leader, and do not campaign' }) },
  async run(outer, { flags, args }) {
    const [name, value] = args.map((word) => Buffer.from(word))
    if (name === undefined || args.length > 2)
      throw badArguments('elect takes one election name argument and an optional proposal argument')
    if (value === undefined && !flags.listen) throw badArguments('no proposal argument but -l not set')
    if (value !== undefined && flags.listen) throw badArguments('proposal given but -l is set')
    checkFormat(outer)
    if (flags.listen) return await observe(outer, name)
    await acquireAndHold(
      outer,
      electionTtlSeconds,
      (api, lease, options) => api.campaign({ name, lease, value }, options),
      (context, api, { leader }) => printAndHold(context, api, leader?.key),
    )
  },
})

async function observe(context: V3Context, name: Buffer): Promise<void> {
  await using api = await connect(context)
  try {
    const stream = await api.observe()
    stream.send({ name })
    stream.end()
    for await (const { kv } of stream) printLines(context, keyValueLines(context, kv))
    throw failure('elect: observer lost')
  } catch (error) {
    if (!context.signal.aborted) throw error
  }
}

async function printAndHold(context: V3Context, api: EtcdApi, key: Uint8Array | undefined): Promise<void> {
  print(context, getOutput(context, await api.range({ key })))
  if (!context.signal.aborted) await once(context.signal, 'abort')
}

/**
 * Waits for the lock or the leadership, and then runs `hold`. After a transient failure it waits again with a new lease,
 * because the member that failed may still delete the key of the old one.
 */
async function acquireAndHold<Grant>(
  outer: V3Context,
  ttlSeconds: number,
  acquire: (api: EtcdApi, lease: bigint, options: CallOptions) => Promise<Grant>,
  hold: (session: Session, api: EtcdApi, grant: Grant) => Promise<void>,
): Promise<void> {
  await using api = await connect(outer)
  for (let isRetrying = true; isRetrying && !outer.signal.aborted;) {
    isRetrying = false
    await withSession(outer, api, ttlSeconds, async (context, lease) => {
      const { signal, clock } = context
      const grant = await acquire(api, lease, { signal, timeoutMs: Number.POSITIVE_INFINITY }).catch(
        (error: unknown) => {
          if (!isTransient(error)) throw error
        },
      )
      isRetrying = grant === undefined
      await (grant === undefined ? clock.sleep(retryDelayMs, signal) : hold(context, api, grant))
    })
  }
}

/** Runs `use` with a lease that is kept alive. */
async function withSession(
  outer: V3Context,
  api: EtcdApi,
  ttlSeconds: number,
  use: (session: Session, lease: bigint) => Promise<void>,
): Promise<void> {
  const { id, ttl } = await api.leaseGrant({ ttl: ttlSeconds })
  const [lost, done] = [new AbortController(), new AbortController()]
  // The lease outlives an interrupt, because the program may take time to stop.
  const renew = async (): Promise<void> => {
    for await (const _ of keepAlive({ ...outer, signal: done.signal }, api, id, 1000 * ttl));
  }
  const onEnd = (): void => void (done.signal.aborted || lost.abort())
  const renewing = renew().then(onEnd, onEnd)
  try {
    await use({ ...outer, signal: AbortSignal.any([outer.signal, lost.signal]), lost: lost.signal }, id)
  } catch (error) {
    if (!outer.signal.aborted && !lost.signal.aborted) throw error
  } finally {
    done.abort()
    await renewing
    // If this fails, the lease expires by itself.
    await api.leaseRevoke({ id }, { signal: new AbortController().signal }).catch(() => undefined)
  }
  if (lost.signal.aborted) throw failure('session expired')
}
