// biome-ignore-all lint/suspicious/noTemplateCurlyInString: variables of unit files
import { ok } from '@cluster/prelude'
import { describe, expect, it } from 'vitest'
import { buildRevision, type RevisionSource } from './build-revision.ts'
import { createSourceTree } from './source-tree.ts'

function build(path: string, text: string, fleet = 'Secret=db web.env') {
  const built = buildRevision({ name: 'shop', files: createSourceTree({ [path]: `${text}\n[X-Fleet]\n${fleet}\n` }) })
  const problems = (built.ok ? built.value.warnings : built.error).map(({ line, message }) => `${line}: ${message}`)
  return { text: built.ok ? built.value.revision.groups[0]?.text : undefined, problems }
}
const service = (lines: string, fleet?: string) =>
  build('web.service', `[Unit]\nAfter=docker.service\nRequires=docker.service\n[Service]\n${lines}`, fleet)
const container = (lines: string) => build('web.container', `[Container]\nImage=docker.io/library/nginx:1\n${lines}`)

it('a service loads each secret as a credential, and keeps the placeholder for the commit', () => {
  const { text, problems } = service(
    "EnvironmentFile=${FLEET_SECRETS}/web.env\nExecStart=/bin/sh -c 'exec serve < $${FLEET_SECRETS}/db'",
  )
  expect(problems).toEqual([])
  expect(text?.match(/.*FLEET_SECRETS.*/g)).toEqual([
    'EnvironmentFile=${FLEET_SECRETS}/web.env',
    "ExecStart=/bin/sh -c 'exec serve < ${FLEET_SECRETS}/db'",
    'LoadCredential=db:${FLEET_SECRETS}/db',
    'LoadCredential=web.env:${FLEET_SECRETS}/web.env',
  ])
})

it.each([
  ['Secret=db', '--mount type=bind,source=${FLEET_SECRETS}/db,destination=/run/secrets/db,ro=true'],
  ['Secret=db,type=mount,target=pw', 'source=${FLEET_SECRETS}/db,destination=/run/secrets/pw,ro=true'],
  ['Secret=source=db,target=/etc/pw', 'source=${FLEET_SECRETS}/db,destination=/etc/pw,ro=true'],
  ['Volume=${FLEET_SECRETS}:/run/secrets', '-v ${FLEET_SECRETS}:/run/secrets'],
  ['Secret=local', '--secret local'],
])('%s of a container becomes %s, which is no data', (line, argument) => {
  const { text, problems } = container(line)
  expect(problems).toEqual([])
  expect(text).toContain(argument)
  expect(text).not.toMatch(/--secret (?!local)|Sticky=yes|FileSet=/)
})

it.each([
  ['Secret=local\nSecret=db,type=env,target=PW', /^4: docker and podman write/, true],
  ['Secret=db,type=file', /^3: .*cannot have type=file/, false],
  ['Environment=A=b "DB_PASSWORD=open sesame"', /^3: DB_PASSWORD looks like a secret/, true],
  ['Secret=db,mode=0400,uid=7', /^3: mode=, uid= is ignored/, true],
  ['EnvironmentFile=${FLEET_SECRETS}/web.env', /^3: docker and podman write/, true],
  ['Volume=${FLEET_SECRETS}/bd:/pw:ro', /^3: .*bd is not among the secrets/, false],
])('%s of a container is reported at its line', (line, problem, isBuilt) => {
  const { text, problems } = container(line)
  expect(problems).toEqual([expect.stringMatching(problem)])
  expect(text !== undefined).toBe(isBuilt)
})

const fromFile = 'EnvironmentFile=${FLEET_SECRETS}/web.env\n'
it.each([
  [`${fromFile}ExecStart=/usr/bin/docker run --rm -e PW db:1`, 'environment'],
  [`${fromFile}ExecStart=/usr/bin/docker run --rm --env=A=\${PW} db:1`, 'environment'],
  ['ExecStart=/usr/bin/docker run --rm --env-file ${CREDENTIALS_DIRECTORY}/web.env db:1', 'environment'],
  ["ExecStart=/bin/sh -c 'exec docker run --rm -e A=$$(cat ${FLEET_SECRETS}/db) db:1'", 'environment'],
  [`${fromFile}ExecStart=/usr/bin/podman run --rm --env-host db:1`, 'environment'],
  ['ExecStart=/bin/a\nExecStartPre=/usr/bin/docker create --env-file %d/web.env db:1', 'environment'],
  [`${fromFile}ExecStart=/bin/a\nExecStop=/bin/stop $PW`, 'command line'],
  ["ExecStart=/bin/sh -c 'exec serve `cat %d/db`'", 'command line'],
  ["ExecStart=/bin/bash -c 'exec serve $$(< %d/db)'", 'command line'],
  [`${fromFile}ExecStart=/bin/serve --password=\${PW}`, 'command line'],
  ["ExecStart=/bin/sh -c 'exec serve --password=$$(cat $$CREDENTIALS_DIRECTORY/db)'", 'command line'],
  ["ExecStart=/bin/sh -c 'PW=$$(cat $$CREDENTIALS_DIRECTORY/db) exec serve'", undefined],
  [`${fromFile}Environment=MODE=a\nExecStart=/bin/serve \${MODE} \${CREDENTIALS_DIRECTORY}/db`, undefined],
  ['ExecStart=/usr/bin/docker run --rm -e PW_FILE=/s/db -v ${FLEET_SECRETS}:/s:ro db:1', undefined],
])('%s exposes a secret in: %s', (lines, where) => {
  const { text, problems } = service(lines)
  expect(text).toBeDefined()
  expect(problems.flatMap((problem) => /environment|command line/.exec(problem)?.[0] ?? [])).toEqual(
    where ? [where] : [],
  )
})

it.each([
  ['', 'the unit has none'],
  ['Secret=db@3', 'cannot name a version'],
  ['Secret=db-%p', 'cannot have a specifier'],
  [`Secret=db\nSecretSet=${'1'.repeat(64)}`, 'writes SecretSet= itself'],
])('the placeholder with "%s" is refused: %s', (fleet, message) => {
  expect(service('ExecStart=/bin/ls ${FLEET_SECRETS}', fleet)).toEqual({
    text: undefined,
    problems: [expect.stringContaining(message)],
  })
})

describe('in a directory', () => {
  const box = (lines: string) => `[Container]\nImage=docker.io/library/nginx:1\n${lines}\n`
  function buildAll(files: Parameters<typeof createSourceTree>[0], more?: Partial<RevisionSource>) {
    const built = buildRevision({ name: 'shop', files: createSourceTree(files), ...more })
    const problems = built.ok ? built.value.warnings : built.error
    return {
      text: built.ok ? built.value.revision.groups[0]?.text : undefined,
      problems: problems.map(({ path, line, message, remedy }) => `${path}:${line}: ${message}; ${remedy}`),
    }
  }
  const secretsOf = (application: string) => (application === 'shop' ? ['db', 'db-key'] : ['local'])

  it("a secret of [Container] that the application has is the cluster's, and another one gets a warning", () => {
    const { text, problems } = buildAll({ 'a.container': box('Secret=db\nSecret=local') }, { secretsOf })
    expect(text).toMatch(/source=\$\{FLEET_SECRETS\}\/db,.* --secret local .*^Secret=db$/ms)
    expect(problems).toEqual([expect.stringMatching(/^a.container:4: .*fleetctl secret set shop\/local/)])
  })

  it('secrets in the environment get one warning for the whole application', () => {
    const text = box('Secret=db,type=env,target=PW\nSecret=db-key,type=env,target=KEY')
    const { problems } = buildAll({ 'a.container': text, 'b.container': text }, { secretsOf })
    expect(problems).toEqual([expect.stringMatching(/^a.container:3: docker and podman write/)])
  })

  it('a secret whose name is no variable needs a target', () => {
    expect(buildAll({ 'a.container': box('Secret=db-key,type=env') }, { secretsOf })).toEqual({
      text: undefined,
      problems: [expect.stringContaining('a.container:3: db-key cannot be a variable')],
    })
  })

  it('the first advice for a private env file is to make it a secret', () => {
    const file = { kind: 'file', sizeBytes: 0, read: () => ok(new Uint8Array()), privateAt: '.env' } as const
    const { problems } = buildAll({ 'a.container': box('EnvironmentFile=.env'), '.env': file })
    expect(problems).toEqual([expect.stringMatching(/secret set shop\/env < \.env.*\$\{FLEET_SECRETS\}\/env .*chmod/)])
  })

  it.each([
    ['a.container', box('EnvironmentFile=a.env')],
    ['a.service', '[Service]\nExecStart=/bin/a\nEnvironmentFile=${FLEET_FILES}/a.env\n[X-Fleet]\nFile=a.env\n'],
  ])('a password in the env file of %s gets a warning without its value', (name, text) => {
    const { problems } = buildAll({ [name]: text, 'a.env': 'PASSWORD_FILE=x\nTOKEN=\nDB_PASSWORD="sesame"\n' })
    expect(problems).toEqual([expect.stringMatching(/^a.env:3: DB_PASSWORD looks like a secret(?!.*sesame)/)])
  })
})

it('a unit cannot get the login of a registry by naming it among its secrets', () =>
  expect(service('ExecStart=/bin/a', 'Secret=db registry-login.a.io')).toEqual({
    text: undefined,
    problems: [expect.stringContaining('cannot list the login')],
  }))

it('a credential that the service loads itself replaces only the secret of that name', () =>
  expect(
    service('ExecStart=/bin/a\nLoadCredential=db-key:/a', 'Secret=db db-key').text?.match(/^LoadCredential=.*/gm),
  ).toEqual(['LoadCredential=db-key:/a', 'LoadCredential=db:${FLEET_SECRETS}/db']))
