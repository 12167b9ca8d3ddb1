import { deflateSync } from 'node:zlib'
import { expect, it } from 'vitest'
import { type Control, decodeScript, encodeScript } from './controls.ts'
import { createPlayground } from './playground.ts'

const wait = (seconds: number): Control => ({ kind: 'wait', ms: seconds * 1000 })
const hello = '[Service]\nExecStart=/usr/bin/hello\n'

it('a shared link replays the controls, the files and the changes made through the API', async () => {
  await using first = await createPlayground({ scene: 'empty' })
  const [added] = first.menu('add-machine', '')
  expect(added?.label).toBe('Add core-02')
  for (const control of [added?.control ?? wait(0), { kind: 'add-files', files: { 'a.service': hello } } as const])
    expect(await first.control(control)).toMatchObject({ isDone: true })
  await first.control(wait(3))
  await first.fleet.putUnit('b.service', { text: hello, targetState: 'launched' })
  await first.control(wait(3))
  await first.control({ kind: 'power-off', machines: ['core-02'] })
  await first.control(wait(15))
  expect(Object.fromEntries(first.running())).toEqual({ 'a.service': ['core-01'], 'b.service': ['core-01'] })

  const script = await decodeScript(await encodeScript(first.script()))
  await using second = await createPlayground(script.ok ? script.value : { scene: 'empty' })
  expect(second.running()).toEqual(first.running())
  expect(second.state().repairs).toMatchObject([{ detail: 'core-02 is off', control: { kind: 'power-on' } }])
})

it('a refused control says why, and leaves no trace', async () => {
  await using playground = await createPlayground({ scene: 'empty' })
  const refusal = async (control: Control) => {
    const { isDone, lines } = await playground.control(control)
    return isDone ? 'done' : lines.join('\n')
  }
  expect(await refusal({ kind: 'add-files', files: { 'a.service': '[Service]\nUser=a\n' } })).toMatch(
    /^a\.service:1: /m,
  )
  expect(await refusal({ kind: 'cut', machines: ['core-01', 'none'] })).toBe('There is no machine none.')
  expect(await refusal({ kind: 'crash', unit: 'a.service' })).toBe('a.service does not run.')
  expect([playground.script().controls, playground.state().repairs]).toEqual([[], []])
  expect(await refusal({ kind: 'add-files', files: { 'b.service': hello } })).toBe('done')
})

const packed = (value: unknown): string =>
  `scene=shop&script=${deflateSync(JSON.stringify(value)).toString('base64url')}`

it.each([
  ['an unknown scene', 'scene=__proto__'],
  ['a script that is cut off', packed([wait(1), wait(2)]).slice(0, -6)],
  ['an unknown control', packed([{ kind: 'format' }])],
  ['an endless wait', packed([wait(1e9)])],
  ['a script that unpacks to megabytes', packed([{ kind: 'crash', unit: 'a'.repeat(5_000_000) }])],
])('a link with %s is refused', async (_title, fragment) => {
  expect(await decodeScript(fragment)).toMatchObject({ ok: false })
})
