/** Receives large files from clients, part by part, and waits until a majority of the members has them. */
import { createKeyedSerialQueue, createTrigger, isClusterError, isMajority } from '@cluster/prelude'
import { type LargeFileRecord, renewed, updateRecord, withOwnCopy } from '../registry/large-files.ts'
import { openPartialCopy, type PartialCopy } from './partial-copy.ts'
import type { LargeFileId, MemberContext } from './ports.ts'

type UploadPart<Refusal> = LargeFileId & {
  readonly user: string
  readonly offset: number
  readonly body: AsyncIterable<Uint8Array>
  /** Called at the start and at the end of a file that the index lacks. Resolves to the refusal, if any. */
  readonly admit: () => Promise<Refusal | undefined>
}

type UploadOutcome<Refusal> =
  /** With all bytes: the other members are fetching the file. */
  | { readonly kind: 'incomplete'; readonly receivedBytes: number }
  | { readonly kind: 'stored' }
  | { readonly kind: 'refused'; readonly reply: Refusal }
  | { readonly kind: 'wrong-content' }
  | { readonly kind: 'too-many'; readonly uploadsMax: number }
  | { readonly kind: 'no-majority'; readonly failures: LargeFileRecord['failures'] }

/** Of one user at this member. An `apply` uploads one file at a time. */
const uploadsMax = 8
/** An upload can be resumed for this long. */
const idleMsMax = 300_000
/** A request waits this long for the other members, and the client then asks again. */
const waitMs = 5000

type Upload = { readonly user: string; readonly copy: PartialCopy; usedAtMs: number }

export function createUploads(context: MemberContext) {
  const { storage, member, machine, registry, observed, currentView, events, clock } = context
  /** By user and file, so that no user can spoil the upload of another. */
  const uploads = new Map<string, Upload>()
  const enqueue = createKeyedSerialQueue()
  const end = async (id: string): Promise<void> => {
    const upload = uploads.get(id)
    uploads.delete(id)
    await upload?.copy.discard()
  }

  /** Adds this member to the record, which makes the others fetch the file, also those that have failed before. */
  async function announce({ sha256, sizeBytes }: LargeFileId, signal: AbortSignal): Promise<undefined> {
    const members = await member.listMembers()
    const fresh: LargeFileRecord = { sizeBytes, holders: [], failures: [], isStored: false, generation: 0 }
    const change = (record = fresh) =>
      renewed(withOwnCopy({ ...record, sizeBytes, failures: [] }, { machine, isHeld: true }, members))
    await updateRecord(registry.api.keys.largeFile(sha256), change, signal)
  }

  async function begin<Refusal>(
    id: string,
    part: UploadPart<Refusal>,
    signal: AbortSignal,
  ): Promise<UploadOutcome<Refusal> | undefined> {
    const { sha256, sizeBytes, user, offset } = part
    const key = registry.api.keys.largeFile(sha256)
    const record = await key.get(signal)
    if (record?.isStored) {
      if (record.sizeBytes !== sizeBytes) return { kind: 'wrong-content' }
      if (await updateRecord(key, (now) => (now?.isStored ? renewed(now) : undefined), signal))
        return { kind: 'stored' }
    }
    const reply = record === undefined ? await part.admit() : undefined
    if (reply !== undefined) return { kind: 'refused', reply }
    const heldBytes = await storage.verify(sha256)
    if (heldBytes === sizeBytes) {
      const isWaiting = offset === sizeBytes && record?.holders.includes(machine)
      return isWaiting ? undefined : await announce(part, signal)
    }
    if (heldBytes !== undefined) return { kind: 'wrong-content' }
    const copy = await openPartialCopy(context, part)
    const isAllowed = [...uploads.values()].filter((each) => each.user === user).length < uploadsMax
    uploads.set(id, { user, copy, usedAtMs: clock.monotonicMs() })
    if (isAllowed) return await append(id, copy, part, signal)
    await end(id)
    return { kind: 'too-many', uploadsMax }
  }

  async function append<Refusal>(
    id: string,
    copy: PartialCopy,
    part: UploadPart<Refusal>,
    signal: AbortSignal,
  ): Promise<UploadOutcome<Refusal> | undefined> {
    const before = copy.receivedBytes()
    try {
      if (part.offset === before) for await (const chunk of part.body) await copy.append(chunk)
    } catch (error) {
      // After a lost connection, the client goes on from the last byte.
      if (isClusterError(error, 'fleet/no-space')) await end(id)
      throw error
    } finally {
      events.largeFileBytes('uploaded', copy.receivedBytes() - before)
    }
    if (copy.receivedBytes() < part.sizeBytes) return { kind: 'incomplete', receivedBytes: copy.receivedBytes() }
    try {
      // Other uploads may have used up the quota since this one began.
      const isNew = (await registry.api.keys.largeFile(part.sha256).get(signal)) === undefined
      const reply = isNew ? await part.admit() : undefined
      if (reply !== undefined) return { kind: 'refused', reply }
      return (await copy.commit()) ? await announce(part, signal) : { kind: 'wrong-content' }
    } finally {
      await end(id)
    }
  }

  async function awaitMajority({ sha256, sizeBytes }: LargeFileId, signal: AbortSignal): Promise<UploadOutcome<never>> {
    const [changed, done, untilMs] = [createTrigger(clock), new AbortController(), clock.monotonicMs() + waitMs]
    observed.onChange(({ keys }) => keys.some(({ kind }) => kind === 'large-file') && changed.notify(), done.signal)
    try {
      for (; clock.monotonicMs() < untilMs; await changed.wait(untilMs - clock.monotonicMs(), signal)) {
        const { isStored, failures = [] } = (await registry.api.keys.largeFile(sha256).get(signal)) ?? {}
        if (isStored) return { kind: 'stored' }
        if (failures.length === 0) continue
        const [members, view] = await Promise.all([member.listMembers(), currentView(signal)])
        const able = members.filter((id) => view?.machines.has(id) && !failures.some((each) => each.machine === id))
        if (!isMajority(able.length, members.length)) return { kind: 'no-majority', failures }
      }
      return { kind: 'incomplete', receivedBytes: sizeBytes }
    } finally {
      done.abort()
    }
  }

  return {
    /** @throws FleetError `fleet/no-space`; the store's KvErrors; the errors of `body` */
    async receive<Refusal>(part: UploadPart<Refusal>, signal: AbortSignal): Promise<UploadOutcome<Refusal>> {
      const id = `${part.sha256} ${part.sizeBytes} ${part.user}`
      const outcome = await enqueue(id, () => {
        const upload = uploads.get(id)
        if (upload === undefined) return begin(id, part, signal)
        upload.usedAtMs = clock.monotonicMs()
        return append(id, upload.copy, part, signal)
      })
      return outcome ?? (await awaitMajority(part, signal))
    },
    /** Deletes the uploads that have been idle for this long. */
    async expire(idleMs = idleMsMax): Promise<void> {
      for (const [id, { usedAtMs }] of uploads)
        if (clock.monotonicMs() - usedAtMs >= idleMs) await enqueue(id, () => end(id))
    },
  }
}
