/** `previous` is each record as fleetd of cluster version 2 writes it, with every field that its reader requires. */
import { describe, expect, it } from 'vitest'
import { type Codec, registryKeys } from './keys.ts'

const revision = { number: 1, sha256: 'a'.repeat(64), atMs: 1, user: 'ann' }
const application = (cause: unknown, failure?: unknown) => ({
  state: 'halted',
  revisions: [{ ...revision, cause, failure }],
  scale: {},
  rollbackFailure: failure,
})
const steps = (cause: unknown, waitsFor: unknown, recovered: object) => ({
  steps: [{ kind: 'move', unit: 'a.service', cause }],
  waitsFor,
  recoveries: [{ ...recovered, hash: 'ab', attempts: 1, failedOn: [] }],
})
const slots = (waitsFor: unknown) => ({
  slots: [{ machine: 'm1', state: 'leaving', bootId: 'b', requestedAtMs: 1, sinceMs: 1, waitsFor }],
  waitsFor,
  waits: [{ machine: 'm2', waitsFor, sinceMs: 1 }],
})
const machine = { publicIp: '10.0.0.1', metadata: {}, version: '1' }
const instance = { label: '1', unit: 'a@1.service', machine: 'm1', addresses: [], ports: [], status: 'ready' }
const quoted = (text: string) => ({ kind: 'unknown', text })
const [instanceField, memberField] = [{ instance: 'a.service' }, { member: 'a.service' }]

type Case = { key: keyof typeof registryKeys; current: object; previous: object; readBack?: object }

const cases: readonly Case[] = [
  {
    key: 'application',
    current: application({ kind: 'apply', isRetry: true }, { unit: 'a', reason: { kind: 'exits', count: 3 } }),
    previous: application('apply --retry', { unit: 'a', text: 'ended 3 times' }),
    readBack: application(
      { kind: 'apply', isRetry: true },
      { unit: 'a', reason: { kind: 'failed', detail: 'ended 3 times' } },
    ),
  },
  {
    key: 'application',
    current: application({ kind: 'rollback', to: 7, kept: ['db.service', 'queue.service'] }),
    previous: application('rollback to 7, except db.service, queue.service'),
  },
  { key: 'application', current: application({ kind: 'secret', name: 'pw' }), previous: application('secret pw') },
  {
    key: 'steps',
    current: steps({ kind: 'rebalance' }, undefined, instanceField),
    previous: steps('rebalance', undefined, memberField),
  },
  {
    key: 'steps',
    current: steps({ kind: 'drain', machine: 'm1' }, { kind: 'step-limit', count: 2 }, instanceField),
    previous: steps('drain of m1', '2 steps are under way', memberField),
    readBack: steps(quoted('drain of m1'), quoted('2 steps are under way'), instanceField),
  },
  {
    key: 'rebootSlots',
    current: slots({ kind: 'brake' }),
    previous: slots('the brake holds'),
    readBack: slots(quoted('the brake holds')),
  },
  {
    key: 'machineRecord',
    current: { ...machine, isAgent: true, isShutDown: true },
    previous: { ...machine, agent: true, shutDown: true },
  },
  { key: 'namePage', current: { groups: [], instances: [instance] }, previous: { groups: [], members: [instance] } },
  {
    key: 'eventLog',
    current: { events: [{ atMs: 1, fact: { kind: 'ready', isAgain: true } }] },
    previous: { events: [{ atMs: 1, kind: 'ready', text: 'ready again' }] },
    readBack: { events: [{ atMs: 1, fact: quoted('ready again') }] },
  },
]

describe.each(cases)('$key %#', ({ key, current, previous, readBack = current }) => {
  const { encode, decode } = registryKeys[key].codec as Codec<unknown>
  const stored = JSON.parse(JSON.stringify(previous))

  it('is stored with all that the previous version reads, and loses nothing', () => {
    expect(JSON.parse(encode(current))).toMatchObject(stored)
    expect(decode(encode(current))).toEqual({ ok: true, value: current })
  })

  it('is read as the previous version stores it, and keeps its sentences', () => {
    expect(decode(JSON.stringify(previous))).toEqual({ ok: true, value: readBack })
    expect(decode(encode(readBack))).toEqual({ ok: true, value: readBack })
  })
})
