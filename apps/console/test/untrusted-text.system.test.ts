import { expect, it } from 'vitest'
import type { Control } from '../src/playground/model/controls.ts'
import { chromiumPath, control, listRoutes, setUpChromium, visit } from './playground-harness.ts'

const { openPlayground } = setUpChromium()

const html = '<img/src=x/onerror=alert(1)/class=planted>'
/** For `MachineMetadata=`, whose value must not contain `=`. */
const tag = '<iframe>'
const script = 'javascript:alert(1)'
/** A right-to-left override, an isolate, and a terminal's escape sequence. */
const invisible = '\u202e\u2066\u001b[2J'
/** A terminal would show this as a red link. */
const hyperlink = '\u001b]8;;http://example.com/\u001b\\\u001b[31mclick\u001b]8;;\u001b\\'
const planted = (where: string): string => `${where}${html}${invisible}`

const unitFile = (machine: string): string => `[Unit]
Description=${planted('description')}
Documentation=${script} data:text/html,${html} http://example.com/plain https://example.com/manual
[Service]
ExecStart=/usr/bin/planted ${html}
[X-Fleet]
MachineMetadata=${machine}
`
const submit = (unit: string, machine: string): Control => ({
  kind: 'request',
  method: 'PUT',
  path: `/fleet/v1/units/${unit}/text`,
  body: JSON.stringify({ text: unitFile(machine), desiredState: 'launched' }),
})
const controls: readonly Control[] = [
  {
    kind: 'add-machine',
    name: planted('host'),
    metadata: { zone: planted('zone'), [planted('key')]: script, at: 'a' },
  },
  { kind: 'add-machine', name: '__proto__', metadata: { zone: '__proto__', ['__proto__']: 'constructor', at: 'b' } },
  submit('planted.service', 'at=a'),
  submit('constructor.service', 'at=b'),
  submit('waits.service', `zone=${tag}`),
  { kind: 'wait', ms: 3000 },
  { kind: 'crash', unit: 'planted.service', message: `${planted('log')} ${script} ${hyperlink}` },
  { kind: 'wait', ms: 3000 },
]

/** Each route, with the planted texts that it must show, so that the test cannot pass on a screen without them. */
const screens: readonly (readonly [route: string, ...texts: string[]])[] = [
  ['/', `zone${html}`, '__proto__'],
  // A host name that is not valid is replaced by the machine's ID and address.
  ['/machines', `zone${html}`, '__proto__'],
  ['/machines/__proto__', '__proto__=constructor'],
  ['/units/planted.service', `description${html}`, `log${html}`, script],
  ['/events', `log${html}`],
  ['/units/planted.service?tab=log', `log${html}`, `${script} click`],
  ['/units/constructor.service', 'constructor runs on'],
  ['/units/waits.service', tag],
  ['/what-if?q=lose __proto__', 'constructor'],
  ['/editor?unit=planted.service', `description${html}`],
  ...listRoutes.map((route) => [route] as const),
]

it.skipIf(chromiumPath === undefined)('what agents and deployers write is shown as text only', async () => {
  const page = await openPlayground({ scene: 'shop' })
  for (const each of controls) await control(page, each)
  async function expectHarmless(where: string): Promise<void> {
    expect.soft(await page.locator('img[src*=onerror], [onerror], .planted, iframe').count(), where).toBe(0)
    const links = await page
      .locator('a[href]')
      .evaluateAll((all) => all.map((link) => (link as HTMLAnchorElement).href))
    const foreign = links.filter((link) => !link.startsWith(`${new URL(page.url()).origin}/`))
    expect
      .soft(
        foreign.filter((link) => !link.startsWith('https:')),
        where,
      )
      .toEqual([])
    // The markup includes labels and titles.
    expect.soft((await page.content()).match(/.{0,80}[^\P{Cc}\n\t]|.{0,80}\p{Bidi_Control}/gu), where).toBeNull()
  }
  for (const [route, ...texts] of screens) {
    await visit(page, route)
    for (const text of texts)
      await expect.poll(() => page.getByRole('main').textContent(), { message: route }).toContain(text)
    await expectHarmless(route)
  }
  await page.getByRole('button', { name: 'Power' }).click()
  await page.getByRole('menuitem', { name: `host${html}` }).waitFor()
  await expectHarmless('the toolbar')
  const inherited = 'Object.keys(Object.prototype)'
  expect([await page.evaluate(inherited), await page.workers()[0]?.evaluate(inherited)]).toEqual([[], []])
})
