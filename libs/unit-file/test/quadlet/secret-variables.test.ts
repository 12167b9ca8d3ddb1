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

it('no variable that podman, Go or systemd reads can be the target of a secret', () => {
  const targets = `PATH HOME TMPDIR LD_LIBRARY_PATH XDG_RUNTIME_DIR DBUS_SESSION_BUS_ADDRESS NOTIFY_SOCKET LISTEN_PID
    LISTEN_PIDFDID LISTEN_FDS LISTEN_FDNAMES GODEBUG GOGC GOMAXPROCS GOMEMLIMIT GOTRACEBACK SSL_CERT_FILE SSL_CERT_DIR
    HTTP_PROXY FTP_PROXY NO_PROXY ALL_PROXY http_proxy https_proxy ftp_proxy all_proxy PODMAN_USERNS BUILDAH_ISOLATION
    CONTAINERS_CONF _CONTAINERS_ROOTLESS_UID CONTAINER_CONNECTION CONTAINER_SSHKEY CONTAINER_PASSPHRASE CONTAINER_PROXY
    CONTAINER_TLS_CA STORAGE_DRIVER STORAGE_OPTS REGISTRY_AUTH_FILE DOCKER_HOST DOCKER_CERT_PATH DOCKER_TLS_VERIFY
    PORT_HTTP FLEET_FILES`.split(/\s+/)
  expect(targets.filter((target) => problemsWith(target).length === 0)).toEqual([])
})
