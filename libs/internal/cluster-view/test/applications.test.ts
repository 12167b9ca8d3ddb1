/** The views of applications, of events and of the editor. */
import { commitRevision } from '@cluster/fleet-ops/internal'
import { buildRevision, createSourceTree } from '@cluster/rollout'
import { renderOptions } from '@cluster/unit-file/internal'
import { applyPatch } from 'diff'
import { describe, expect, it } from 'vitest'
import { decodeExactText } from '../src/exact-text.ts'
import type { ValueOf } from '../src/views.ts'
import { openTestSession } from './support.ts'

type Test = Awaited<ReturnType<typeof openTestSession>>

const service = (program: string, ...lines: readonly string[]): string =>
  ['[Service]', `ExecStart=${program}`, ...lines, ''].join('\n')

const web = (version: string, ...lines: readonly string[]): string =>
  `# The storefront\n${service(`/bin/web ${version}`, '', '[X-Fleet]', 'Replicas=2', 'Port=auto', 'HealthCheck=http /', 'ReadyTimeoutSec=10', 'MinReadySec=1', 'DrainSec=0', ...lines)}`

async function apply({ cluster: { client: fleet, wait } }: Test, text: string): Promise<void> {
  const built = buildRevision({ name: 'shop', files: createSourceTree({ 'web@.service': text }) })
  if (!built.ok) throw new Error(JSON.stringify(built.error))
  const plan = await wait(fleet.planApplication('shop', { revision: built.value.revision }))
  await wait(commitRevision({ fleet }, plan, built.value, {}))
}

const storedText = async ({ cluster }: Test, name: string): Promise<string> =>
  renderOptions((await cluster.wait(cluster.client.getUnit(name)))?.options ?? [])

const baseOf = ({ initial }: ValueOf<'editor'>) => ({ hash: initial.hash ?? '', text: decodeExactText(initial.text) })

describe('applications', () => {
  it('follows a machine whose states become stale and current again', async () => {
    await using test = await openTestSession()
    const { store, machine } = test.cluster
    // The session is served by the first machine.
    const host = machine(1)
    const toneAfter = async (ms: number) =>
      (await test.read('application', { name: 'shop' }, ms)).application?.groups[0]?.instances.find(
        (each) => each.machine && each.machine.id === host.id,
      )?.status.tone
    await apply(test, web('v1'))
    expect(await toneAfter(10_000)).toBe('ok')
    await host.kill()
    const key = `/_coreos.com/fleet/machines/${host.id}/object`
    const presence = JSON.parse((await store.get(key))?.value ?? '')
    await store.put(key, JSON.stringify({ ...presence, Stale: true }))
    expect(await toneAfter(1000)).toBe('waiting')
    await store.put(key, JSON.stringify(presence))
    expect(await toneAfter(1000)).toBe('ok')
  })

  it('shows a spare, the failure and the rollback of a bad version, and the pause of a canary', async () => {
    await using test = await openTestSession({
      health: ({ text }) => (text.includes('bad') ? 'status 500' : undefined),
    })
    const read = async (afterMs: number) => (await test.read('application', { name: 'shop' }, afterMs)).application
    await apply(test, web('v1'))
    expect(await read(10_000)).toMatchObject({ headline: 'shop runs revision 1', groups: [{ replicas: 2 }] })

    await apply(test, web('bad'))
    expect(await read(5000)).toMatchObject({
      status: { word: 'Updating' },
      groups: [
        { progress: { pending: 2 }, instances: [{ revision: 1 }, { revision: 1 }, { role: 'spare', revision: 2 }] },
      ],
    })
    expect(await read(50_000)).toMatchObject({
      headline: 'shop is back at revision 1',
      failures: [{ title: expect.stringContaining('Revision 2 failed: web@3'), text: expect.stringContaining('500') }],
    })
    expect((await test.read('history', { application: 'shop' })).rollback?.title).toBe('Stay with revision 1')
    const window = { start: 0, end: 10, isHeld: false }
    expect(await test.read('applications', { window })).toMatchObject({ headline: 'shop needs attention' })

    await apply(test, web('v3', 'Canary=1'))
    expect(await read(20_000)).toMatchObject({
      status: { word: 'Updating' },
      update: { word: 'Paused' },
      mayPromote: true,
      failures: [],
    })
    const { revisions, rollback, changes } = await test.read('history', { application: 'shop', revision: 2 })
    expect(revisions.map(({ status }) => status.word)).toEqual(['Under way', 'Rolled back', 'Done'])
    expect(rollback).toMatchObject({ title: 'Roll back to revision 1', action: { to: 1 } })
    expect(changes?.files[0]?.diff.lines.filter(({ kind }) => kind !== 'same')).toEqual([
      { kind: 'removed', text: 'ExecStart=/bin/web v1', before: 3 },
      { kind: 'added', text: 'ExecStart=/bin/web bad', after: 3 },
    ])
  })
})

describe('events', () => {
  it('follows new events, filters them, and pages without a gap or a repeat', async () => {
    await using test = await openTestSession()
    const following = test.read('events', { unit: 'u1.service', limit: 10 }, 10_000)
    await Promise.all([1, 2, 3, 4].map((number) => test.start(`u${number}.service`, service('/bin/sleep 9'))))
    const sentences = (await following).rows.map(({ subject, text }) => subject.label + text)
    expect(sentences).toEqual([
      expect.stringMatching(/^u1 is ready on \S+$/),
      expect.stringMatching(/^u1 was placed on \S+$/),
      expect.stringMatching(/^u1: start requested by \S+$/),
    ])

    const all = await test.read('events', { limit: 200 }, 0)
    const paged: string[] = []
    let from: ValueOf<'events'>['older']
    do {
      const page = await test.read('events', { limit: 3, from }, 0)
      paged.push(...page.rows.map(({ key }) => key))
      from = page.older
    } while (from !== undefined)
    expect(paged).toEqual(all.rows.map(({ key }) => key))
    expect(new Set(all.rows.map(({ atMs }) => atMs)).size).toBeLessThan(paged.length)
    expect((await test.read('events', { text: 'U3 ready', limit: 10 }, 0)).rows).toMatchObject([
      { subject: { name: 'u3.service' } },
    ])
  })
})

describe('the editor', () => {
  it('numbers findings by the draft, with its comments, and its fix removes the finding', async () => {
    await using test = await openTestSession()
    const review = (text: string) => test.read('editor', { name: 'new', isNew: true, draft: { text } }, 0)
    const text = `# One\n# Two\n${service('/bin/true', 'Restrat=always', 'DynamicUser=yes')}`
    const finding = (await review(text)).findings.find(({ message }) => message.startsWith('Restrat='))
    const { from = 0, to = 0, insert = { json: '""' } } = finding?.fix?.edits[0] ?? {}
    expect(finding?.line).toBe(5)
    expect(await review(text.slice(0, from) + decodeExactText(insert) + text.slice(to))).toMatchObject({
      findings: expect.not.arrayContaining([expect.objectContaining({ key: finding?.key })]),
      maySave: true,
      detail: expect.stringContaining('keeps no comments'),
    })
    const waiting = `# One\n${service('/bin/true', '[X-Fleet]', 'MachineMetadata=disk=tape')}`
    expect(await test.read('draftEffects', { name: 'new', text: waiting }, 0)).toMatchObject([
      { tone: 'waiting', details: [expect.stringMatching(/^3 machines: .*\(line 5\)$/)] },
      { text: 'Nothing else moves' },
    ])
  })

  it("does not overwrite another person's change, and shows it beside the draft", async () => {
    await using test = await openTestSession()
    const [unit, middle] = ['db.service', ['User=db', 'Nice=1', 'Restart=always']]
    await test.start(unit, service('/bin/db', ...middle, 'RestartSec=1'))
    const base = baseOf(await test.read('editor', { name: unit, isNew: false }))
    const draft = { text: service('/bin/db --mine', ...middle, 'RestartSec=1'), base }
    expect(await test.read('draftEffects', { name: unit, text: draft.text }, 0)).toContainEqual({
      tone: 'progress',
      text: expect.stringContaining('It would restart on'),
    })
    const theirs = service('/bin/db', ...middle, 'RestartSec=5')
    await test.start(unit, theirs)
    const submit = (text: string, baseHash: string | undefined) =>
      test.cluster.wait(test.session.act({ kind: 'submit', unit, text, baseHash }))
    for (const baseHash of [base.hash, undefined]) expect((await submit(draft.text, baseHash)).kind).toBe('conflict')
    expect(await storedText(test, unit)).toBe(theirs)

    const value = await test.read('editor', { name: unit, isNew: false, draft })
    expect(value).toMatchObject({ headline: 'Someone else has changed db.service', maySave: false })
    expect(value.conflict?.theirs?.lines).toContainEqual({ kind: 'added', text: 'RestartSec=5', after: 6 })
    const merged = decodeExactText(value.conflict?.merged ?? { json: '""' })
    expect((await submit(merged, value.initial.hash)).kind).toBe('accepted')
    expect(await storedText(test, unit)).toBe(service('/bin/db --mine', ...middle, 'RestartSec=5'))
    expect((await test.cluster.wait(test.cluster.client.getUnit(unit)))?.targetState).toBe('launched')
  })

  it('hands over a text with control and direction characters unchanged', async () => {
    await using test = await openTestSession({ machines: 1 })
    const text = service('/bin/echo', 'Environment=BOLD=\u001b[1m RTL=\u202e')
    await test.start('odd.service', text)
    const value = await test.read('editor', { name: 'odd', isNew: false })
    expect(baseOf(value).text).toBe(text)
    expect(JSON.stringify(value)).not.toContain('\u202e')
  })

  it("does not save a unit of an application, and gives a patch for the owner's file", async () => {
    await using test = await openTestSession()
    await apply(test, web('v1'))
    const query = { name: 'web@1.service', isNew: false }
    const base = baseOf(await test.read('editor', query, 5000))
    expect(base.text).toBe(web('v1'))
    const value = await test.read('editor', { ...query, draft: { text: web('v2'), base } }, 0)
    expect([value.verb, value.maySave, value.path]).toEqual([undefined, false, 'web@.service'])
    const effectOf = async (text: string) =>
      (await test.read('draftEffects', { name: query.name, text, before: base.text }, 0))[0]?.text
    expect(await effectOf(web('v2'))).toContain('would restart 2 instances')
    expect(await effectOf(web('v1').replace('Replicas=2', 'Replicas=3'))).toContain('no instance')
    expect(applyPatch(web('v1'), decodeExactText(value.patch?.text ?? { json: '""' }))).toBe(web('v2'))
  })
})
