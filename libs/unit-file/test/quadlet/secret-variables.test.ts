/** `Secret=NAME,type=env` of a Quadlet file: the generated command, run by a real shell. */
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { beforeEach, expect, it } from 'vitest'
import { secretsPlaceholder } from '../../src/fleet/settings.ts'
import { translateQuadlet } from '../../src/quadlet/translate.ts'
import { relaxedEscapeWordSyntax, wordsUntilError } from '../../src/syntax/words.ts'

let root = ''
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'secret-variables-'))
  return () => rmSync(root, { recursive: true })
})

/** Runs `ExecStart=` with a podman that prints two variables and its arguments. */
function start() {
  const podman = join(root, 'podman')
  writeFileSync(podman, '#!/bin/sh\nprintf "%s\\0" "$PW" "$key" "$*"\n', { mode: 0o755 })
  const text =
    '[Container]\nImage=a.org/db\nSecret=db,type=env,target=PW\nSecret=key,type=env\n[X-Fleet]\nSecret=db key'
  const [service] = translateQuadlet([{ path: 'db.container', text }], { podman }).services
  const command = /^ExecStart=(.*)/m.exec(service?.text ?? '')?.[1]?.replaceAll(secretsPlaceholder, root) ?? ''
  const { words } = wordsUntilError(command, relaxedEscapeWordSyntax)
  const [program = '', ...args] = words.map((word) => word.replace(/([$%])\1/g, '$1'))
  return spawnSync(program, args, { encoding: 'utf8' })
}

it.each(['sesame', 'two\nlines\n\n', ' $(id) `id` "\'\\ %n * .', 'é\r\n'])(
  'podman gets %j unchanged in its environment, and not in its arguments',
  (value) => {
    writeFileSync(join(root, 'db'), value)
    writeFileSync(join(root, 'key'), 'other')
    const [password, key, args] = start().stdout.split('\0')
    expect([password, key]).toEqual([value, 'other'])
    expect(args).toMatch(/^run .* -d --env PW --env key a.org\/db$/)
  },
)

it('podman does not run without a secret', () => {
  writeFileSync(join(root, 'db'), 'sesame')
  expect(start()).toMatchObject({ status: 1, stdout: '' })
})

const problemsWith = (target: string) => {
  const text = `[Container]\nImage=a.org/db\nSecret=a,type=env,target=${target}\n[X-Fleet]\nSecret=a`
  return translateQuadlet([{ path: 'db.container', text }]).problems
}

it.each(['HTTPS_PROXY', 'no_proxy', 'DOCKER_CONFIG', 'CONTAINER_HOST', 'LD_PRELOAD', 'fleet_value'])(
  '%s is refused, because it would configure podman or its launcher',
  (target) => expect(problemsWith(target)).toMatchObject([{ severity: 'error', line: 3 }]),
)

it.each(['DOCKER_PASSWORD', 'USER', 'CONTAINER_TOKEN', 'LISTEN_ADDRESS', 'SSL_CERT_PASSWORD', 'path'])(
  '%s is accepted, because only the container reads it',
  (target) => expect(problemsWith(target)).toEqual([]),
)
