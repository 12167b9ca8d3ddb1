import { relaxedEscapeWordSyntax, wordsUntilError } from '@cluster/unit-file/internal'
import type { UnitSessionRequest } from '@cluster/unit-manager'
import { readServiceOptions } from '@cluster/unit-manager/internal'
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { renderSessionUnit } from './session-unit.ts'

type Given = Partial<UnitSessionRequest> & { readonly start?: readonly string[]; readonly flags?: readonly string[] }

function render({ start = ['/bin/db'], flags = [], ...request }: Given): readonly string[] {
  const options = readServiceOptions('[Service]\nUser=db\nProtectHome=yes\nRestart=always\nExecStop=/bin/stop\n')
  const unit = { name: 'db.service', options, properties: { ExecStartEx: [[start[0], start, flags]] } }
  const whole = { unit: unit.name, command: ['psql'], mode: 'exec', ...request } as const
  return renderSessionUnit(unit, whole, 'ID', { sockets: ['/0', '/1', '/2'] }).split('\n')
}

/** The words of `ExecStart=`, with `$$` and `%%` as they are. */
const wordsOf = (given: Given): readonly string[] =>
  wordsUntilError(
    render(given)
      .find((line) => line.startsWith('ExecStart='))
      ?.slice(10) ?? '',
    relaxedEscapeWordSyntax,
  ).words

it("a session has the unit's user and sandbox, and none of its commands", () => {
  const lines = render({})
  expect(lines).toEqual(expect.arrayContaining(['User=db', 'ProtectHome=yes', 'StopPropagatedFrom=db.service']))
  expect(lines.join()).not.toMatch(/Restart=|ExecStop=/)
  expect(render({ mode: 'task' }).join()).not.toMatch(/JoinsNamespaceOf|StopPropagatedFrom/)
})

it('no word of a command can add a setting, a command, a specifier or a variable', () => {
  const word = fc.string({ unit: fc.constantFrom(...'a \n\r"\'\\;$%{}+é😀', 'User=root') })
  fc.assert(
    fc.property(fc.array(word, { minLength: 1 }), (command) => {
      expect(render({ command })).toHaveLength(render({}).length)
      expect(wordsOf({ command }).slice(4)).toEqual(command.map((one) => one.replace(/[$%]/g, '$&$&')))
    }),
  )
})

const podman = ['/usr/bin/podman', '--log-level', 'info', 'run']
const mark = '-i -e FLEET_SESSION=ID'

it.each<[string, Given, string]>([
  [
    'a named container',
    { start: [...podman, '$FLEET_DNS', '--name', 'db', 'pg'] },
    `/usr/bin/podman --log-level info exec ${mark} db psql`,
  ],
  [
    'one in a script',
    { start: ['/bin/sh', '-c', 'exec docker run $FLEET_DNS --name=db pg'] },
    `docker exec ${mark} db psql`,
  ],
  [
    'a privileged client',
    { start: ['docker', 'run', '--name=db', 'pg'], flags: ['privileged'] },
    `+docker exec ${mark} db psql`,
  ],
  [
    'a second container without the name and the ports of the first',
    {
      mode: 'task',
      start: [
        'docker',
        'run',
        ...`--label=fleet.unit=db $FLEET_DNS --name db -d --rm -p 1:1 -p2:2 --publish=3:3 -v a:/b -e A=\${A} --pid host pg serve`.split(
          ' ',
        ),
      ],
    },
    `docker run --rm --name fleet-task-ID ${mark} $FLEET_DNS -v a:/b -e A=\${A} --pid host pg psql`,
  ],
])('runs the command in %s', (_, given, line) => {
  expect(wordsOf(given).join(' ')).toBe(line)
})

it('finds a container without a name by its label, but not with a privileged shell', () => {
  const start = ['docker', 'run', '--label=fleet.unit=db', 'pg']
  expect(wordsOf({ start }).slice(-3)).toEqual(['docker', 'label=fleet.unit=db', 'psql'])
  expect(() => render({ start, flags: ['privileged'] })).toThrow('cannot be found')
})

it.each([[['/bin/sh', '-c', 'docker run pg']], [['docker', 'run', '$OPTIONS', 'pg']]])(
  'refuses a task for %j',
  (start) => {
    expect(() => render({ start, mode: 'task' })).toThrow('cannot be copied')
  },
)
