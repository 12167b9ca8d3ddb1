// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the variables of Compose and systemd
/** Values on their way through Compose, Quadlet and systemd, and the passwords that must stay out of units. */
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { convert, start } from './convert.ts'

const service = (keys: object) => ({ services: { a: { image: 'a', ...keys } } })
const pieces = [
  '$',
  '$$',
  '$A',
  '${A}',
  '%',
  '%n',
  '"',
  "'",
  '\\',
  '\n',
  '\r',
  '\r\n',
  '\t',
  ' ',
  ';',
  '#',
  '`',
  'é',
  '\u00a0',
  '\u2028',
  'x',
  '${FLEET_FILES}',
]
const hostile = fc.array(fc.constantFrom(...pieces), { maxLength: 4 }).map((parts) => parts.join(''))
const escaped = (text: string): string => text.split('$').join('$$')
const textOf = ({ conversion }: ReturnType<typeof convert>) =>
  conversion?.files.map(({ text }) => text).join('\n') ?? 'refused'

it('any words and values arrive in the container unchanged', async () => {
  const words = fc.array(hostile, { minLength: 1, maxLength: 4 })
  await fc.assert(
    fc.property(words, words, hostile, hostile, (command, entrypoint, value, hidden) => {
      const keys = {
        command: [...command.map(escaped), '$HIDDEN'],
        entrypoint: [...entrypoint.map(escaped), '<$HIDDEN>'],
        environment: { PLAIN: escaped(value), FROM_FILE: '$HIDDEN' },
        labels: { a: escaped(value) },
      }
      const quoted = hidden.replace(/["\\$]/g, '\\$&')
      const started = start(convert(service(keys), { '.env': `HIDDEN="${quoted}"` }).conversion)
      expect(started).toMatchObject({
        command: [...command, hidden],
        entrypoint: [...entrypoint, `<${hidden}>`],
        environment: { PLAIN: value, FROM_FILE: hidden },
      })
      expect(started.valuesOf('--label')).toContain(`a=${value}`)
    }),
    { examples: [[[';', '', ';'], [';'], ';', ';']] },
  )
})

it('YAML scalars have the types that Compose gives them', () => {
  const text =
    'services:\n  a:\n    image: a\n    ports: [22:22]\n    restart: no\n    environment: {A: no, B: 0440, C: 1.10, D: True, E: "0440"}'
  const { conversion, lines } = convert(text)
  expect(start(conversion).environment).toEqual({ A: 'no', B: '288', C: '1.1', D: 'true', E: '0440' })
  expect(lines('shop-a.container')).toContain('PublishPort=22:22')
})

it("env files have Compose's dialect", () => {
  const env = 'A=1\nB=${A}x\nC=a#b # c\nD="q\\"\\n"\nF: g\nexport G=\'$A\'\r\n'
  expect(start(convert(service({ env_file: 'vars' }), { vars: env }).conversion).environment).toEqual({
    ...{ A: '1', B: '1x', C: 'a#b', D: 'q"\n', F: 'g', G: '$A' },
  })
})

describe('an unset variable', () => {
  const yaml = 'services:\n  a:\n    image: a\n    environment:\n      PW: ${PASSWORD}\n      B: ${B:-b}\n'

  it('is an error if there is no .env', () =>
    expect(convert(yaml).errors).toEqual([
      expect.stringMatching(/^compose.yaml:5: the variable PASSWORD .* no .env; create .env/),
    ]))

  it('is a warning if there is one', () =>
    expect(convert(yaml, { '.env': '' })).toMatchObject({
      errors: [],
      warnings: expect.arrayContaining([expect.stringContaining(':5: the variable PASSWORD')]),
    }))

  it('does not count in a service that is left out', () =>
    expect(convert(`${yaml}    profiles: [debug]\n  b: {image: b}`).errors).toEqual([]))

  it('is not named if it is part of a value in .env', () =>
    expect(convert(service({}), { '.env': '\nPW=open$sesame' }).warnings).toEqual([
      expect.stringMatching(/^.env:2: (?!.*sesame)/),
    ]))
})

describe('a password', () => {
  it.each<[string, object]>([
    ['a variable', { environment: { X: '$VALUE' } }],
    ['a variable without a value', { environment: ['VALUE'] }],
    ['an env file', { env_file: '.env' }],
    ['a literal value', { environment: { MYSQL_ROOT_PASSWORD: 'sesame' } }],
    ['a literal URL', { environment: { DATABASE: 'postgres://shop:sesame@db/shop' } }],
    ['a default', { command: 'serve ${DB_PASSWORD:-sesame}' }],
    ['a command', { command: 'redis-server --requirepass $VALUE' }],
    ['a literal flag', { command: 'redis-server --requirepass sesame' }],
    ['a flag of mysql', { healthcheck: { test: ['CMD', 'mysqladmin', 'ping', '-psesame'] } }],
    ['a flag of redis', { healthcheck: { test: 'redis-cli -a sesame ping' } }],
    ['a login', { environment: { NEO4J_AUTH: 'neo4j/sesame' } }],
    ['a data source name', { environment: { DSN: 'root:sesame@tcp(db)/shop' } }],
    ['a header', { labels: { 'headers.Authorization': 'Bearer $VALUE' } }],
    ['a script', { command: ['sh', '-c', 'exec serve --password=sesame'] }],
    ['an entrypoint', { entrypoint: 'serve $VALUE' }],
    ['a health check', { healthcheck: { test: 'redis-cli -a $VALUE ping' } }],
    ['a label', { labels: { 'traefik.auth': 'ann:$PASSWORD' } }],
    ['an annotation', { annotations: { a: '$VALUE' } }],
    ['a label of any name', { labels: { a: '$VALUE' } }],
    ['a build argument', { image: undefined, build: { args: ['VALUE'] } }],
  ])('in %s is in a secret, and in no file or message', (_, keys) => {
    const converted = convert(service(keys), { '.env': 'VALUE=sesame\nPASSWORD=sesame', Dockerfile: 'FROM scratch' })
    expect([...(converted.conversion?.secrets.keys() ?? [])].map(converted.secret).join()).toContain('sesame')
    expect(`${textOf(converted)} ${converted.warnings}`).not.toContain('sesame')
    expect(converted.conversion?.shipped).not.toContain('.env')
  })

  it.each([
    ...['', 'shop', 'ann%40a.org'].map((user) => `redis://${user}:sesame@cache:6379`),
    'amqp://a:open:sesame@[::1]/',
    ...['root:sesame@tcp(db)/shop', ':sesame@tcp(db)/shop', 'root:sesame@unix(/run/db)/shop'],
    ...['pass', 'password', 'Pwd'].map((key) => `Server=db;${key}=sesame`),
    ...['mysql', 'mariadb'].map((client) => `${client} -u root -psesame`),
    ...['redis', 'valkey', 'keydb'].map((server) => `${server}-cli -a sesame`),
    ...['pass', 'password', 'passwd', 'secret', 'token', 'key', 'auth'].map((word) => `serve --db-${word} sesame`),
  ])('is recognized by its form in %s, as a variable, a label and a command', (text) => {
    for (const keys of [{ environment: { X: text } }, { labels: { a: text } }, { command: ['sh', '-c', text] }]) {
      const converted = convert(service(keys))
      expect([...(converted.conversion?.secrets.keys() ?? [])].map(converted.secret).join()).toContain('sesame')
      expect(textOf(converted)).not.toContain('sesame')
    }
  })

  it("in a volume's options is in a secret", () => {
    const volumes = { nas: { driver_opts: { type: 'cifs', device: '//nas/a', o: 'username=a,password=sesame' } } }
    const converted = convert({ ...service({ volumes: ['nas:/a'] }), volumes })
    expect([textOf(converted).includes('sesame'), converted.secret('nas.volume.env')]).toEqual([
      false,
      'COMPOSE_WORD_LITERAL="o=username=a,password=sesame"\n',
    ])
  })

  it('with a space is hidden in each of its words, and gets the warning about ps', () => {
    const converted = convert(service({ command: 'serve $A last' }), { '.env': 'A=open sesame' })
    expect(converted.lines('shop-a.container')).toContain('Exec=serve "${COMPOSE_WORD_A}" "${COMPOSE_WORD_A_2}" last')
    expect(start(converted.conversion).command).toEqual(['serve', 'open', 'sesame', 'last'])
    expect(converted.warnings).toEqual([expect.stringContaining('"ps"')])
  })

  it.each([
    { hostname: '$PASSWORD' },
    { 'x-fleet': { HealthCheck: 'exec check $PASSWORD' } },
    { image: undefined, build: 'https://a:sesame@a.org/a.git' },
    { environment: ['$PASSWORD a=1'] },
    { 'x-fleet': { Domain: '$PASSWORD.org:80' } },
  ])('in %j is refused, and not quoted', (keys) =>
    expect(convert(service(keys), { '.env': 'PASSWORD=sesame' }).errors).toEqual([
      expect.not.stringContaining('sesame'),
    ]),
  )

  it("has the variable's name in the text, so that an earlier text fits a later secret, or does not start", () => {
    const { lines } = convert(service({ command: `sh -c "serve --port $PORT --requirepass '$PW'"` }), {
      '.env': 'PORT=1\nPW=sesame',
    })
    expect(lines('shop-a.container').filter((line) => line.startsWith('Exec'))).toEqual([
      `Exec=sh -c "serve --port \${COMPOSE_WORD_PORT} --requirepass '\${COMPOSE_WORD_PW}'"`,
      "ExecStartPre=/bin/sh -fuc ': $$COMPOSE_WORD_PORT $$COMPOSE_WORD_PW'",
    ])
  })
})

it.each(
  'DB_PASSWORD PASSWD PASSPHRASE SMTP_PASS MYSQL_PWD ROOT_PW JWT_SECRET api_token SALT CREDENTIALS APIKEY_A PRIVATE_KEY_A ACCESS_KEY_ID APP_KEY APP_KEYS AUTH ERLANG_COOKIE BASIC_AUTH_USERS AUTHORIZATION'.split(
    ' ',
  ),
)('a literal value of %s is a secret', (name) => {
  const converted = convert(service({ environment: { [name]: 'sesame' } }))
  expect([textOf(converted).includes('sesame'), converted.secret('a.env')]).toEqual([false, `${name}="sesame"\n`])
})

it.each([
  ['12345', false],
  ['123456', true],
])('the value %s of .env is given to the agent to mask, also as a part of a variable: %s', (value, isMasked) => {
  const { secret } = convert(service({ environment: { URL: 'a/$A/b' } }), { '.env': `A=${value}` })
  expect(secret('a.env').includes(`="${value}"`)).toBe(isMasked)
})

it('literal settings stay in the unit, also those about a password', () => {
  const environment = { TZ: 'UTC', POSTGRES_PASSWORD_FILE: '/run/secrets/pw', ALLOW_EMPTY_PASSWORD: 'yes' }
  const { conversion, lines } = convert(service({ environment }))
  expect(conversion?.secrets.size).toBe(0)
  expect(lines('shop-a.container')).toContain('Environment=TZ=UTC')
})

it('a value with CR LF does not pass through the command line of podman, which would drop the CR', () => {
  const { conversion, lines } = convert(service({ environment: { A: 'a\r\nb' } }))
  expect(start(conversion).environment).toEqual({ A: 'a\r\nb' })
  expect(lines('shop-a.container')).toContain('Environment=A')
  expect(convert(service({ environment: { 'a.b': 'a\r\nb' } })).errors).toEqual([
    expect.stringContaining('a.b from a file that cannot contain a newline'),
  ])
})

it('a build argument with CR LF stays in the unit', () => {
  const build = { context: '.', args: { A: 'a\r\nb' } }
  const { conversion, lines } = convert({ services: { a: { build } } }, { Dockerfile: 'FROM a' })
  expect(lines('shop-a.build')).toContain('BuildArg="A=a\\x0d\\x0ab"')
  expect(conversion?.secrets.size).toBe(0)
})

it("names that systemd refuses, or that would configure podman, go to podman's own file", () => {
  const environment = { 'discovery.type': '$A', PATH: '$A', http_proxy: '$A', B: '$A' }
  const { conversion, secret } = convert(service({ environment }), { '.env': 'A=a "b' })
  expect(secret('a.env')).toBe('B="a \\"b"\n')
  expect(Object.values(start(conversion).environment)).toEqual(Array(4).fill('a "b'))
  expect(convert(service({ environment }), { '.env': 'A="a\\nb"' }).errors).toContainEqual(
    expect.stringContaining('discovery.type from a file that cannot contain a newline'),
  )
})

it.each([
  ...['SECRET_KEY_BASE', 'RAILS_KEY_BASE', 'KEY2', 'SIGNING_KEY_1', 'PW', 'PW2', 'PRIVATEKEY_A', 'ACCESSKEY_A'],
  ...['db.pw', 'db-pw', 'API_KEY_A', 'BASICAUTH_USERS', 'PASSWORD_FILE_B', 'URL_TOKEN'],
])('a literal value of the label %s is in no file', (name) =>
  expect(textOf(convert(service({ labels: { [name]: 'sesame' } })))).toContain(`${name}=\${COMPOSE_WORD_LITERAL}`),
)

it.each([
  ...['123456', 'nothing', 'true1', '10'].map((value) => ({ PASSWORD: value })),
  { A: `mysql -p"sesame"` },
  { A: `redis-cli -a 'sesame'` },
  { A: `serve --token="sesame"` },
  { A: 'serve --PASSWORD sesame' },
])('the variable %j is a secret', (environment) =>
  expect(convert(service({ environment })).conversion?.secrets.has('a.env')).toBe(true),
)

it.each<[string, object, object?]>([
  ['the words of an entrypoint', { entrypoint: ['serve', '--password', 'sesame'] }],
  ['a command with a variable too', { command: ['sh', '-c', 'serve $HOST --password sesame'] }],
  ['a label with a variable too', { labels: { a: 'redis://:sesame@$HOST' } }],
  ['an annotation', { annotations: { token: 'sesame' } }],
  ['a sysctl', { sysctls: { a: '$PASSWORD' } }],
  ['a security option', { security_opt: ['a=$PASSWORD'] }],
  ['a build argument', { image: undefined, build: { args: { NPM_TOKEN: 'sesame' } } }],
  ['a build argument for a proxy', { image: undefined, build: { args: { http_proxy: 'http://a:sesame@b' } } }],
  ['the label of a build', { image: undefined, build: { labels: { token: 'sesame' } } }],
  ['the label of a network', {}, { networks: { default: { labels: { token: 'sesame' } } } }],
  ['the label of a volume', { volumes: ['v:/v'] }, { volumes: { v: { labels: { token: 'sesame' } } } }],
  [
    "a volume's options, from .env",
    { volumes: ['v:/v'] },
    { volumes: { v: { driver_opts: { o: 'password=$VALUE' } } } },
  ],
  ['a config that is named like one', { configs: ['token'] }, { configs: { token: { content: 'sesame' } } }],
  ['the content of a secret', { secrets: ['s'] }, { secrets: { s: { content: 'sesame' } } }],
])('a password in %s stays out of all files', (_, keys, top = {}) => {
  const files = { '.env': 'HOST=db\nVALUE=sesame\nPASSWORD=sesame', Dockerfile: 'FROM scratch' }
  const converted = convert({ ...service(keys), ...top }, files)
  expect([...(converted.conversion?.secrets.keys() ?? [])].map(converted.secret).join()).toContain('sesame')
  expect(textOf(converted)).not.toContain('sesame')
})

it.each<[string, object, object?]>([
  ['a command', { command: ['serve', '-$A-'] }],
  ['an entrypoint', { entrypoint: ['-$A-'] }],
  ['a label', { labels: { a: '-$A-' } }],
  ['a variable of .env that is made of it', { environment: { X: '$B' } }],
  ["a variable in podman's file", { environment: { 'a.b': '-$A-' } }],
  ['a mounted .env', { volumes: ['./.env:/app/.env:ro'] }],
  ['a config', { configs: ['c'] }, { configs: { c: { content: '-$A-' } } }],
])('a value of .env that reaches the container in %s is given to the agent to mask', (_, keys, top = {}) =>
  expect(convert({ ...service(keys), ...top }, { '.env': 'A=sesame\nB=<$A>' }).secret('a.env')).toContain('="sesame"'),
)
