// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the variables of Compose and systemd

import { fuzz } from '@cluster/testing/support/fuzz'
import { translateQuadlet } from '@cluster/unit-file'
import { expect } from 'vitest'
import { convert } from '../convert.ts'

// The text after a form feed is `.env`.
fuzz(import.meta.url, {
  examples: [
    'name: a\nservices:\n  web: &w\n    image: nginx:${TAG:-1}\n    command: sh -c "echo $$A \'b\'"\n    ports: ["8080:80", 53/udp, {target: 1, published: 2}]\n    environment: [A=1, PW=$PW, B]\n    volumes: [./www:/www:ro, /data, data:/d]\n    depends_on: {db: {condition: service_healthy}}\n  db:\n    image: a.b/c\n    healthcheck: {test: [CMD, x], interval: 1m}\n    mem_limit: 1g\nvolumes:\n  data:\n\fTAG=2\nexport B="a\\n${TAG}" # c\nC: \'d\'\n',
    'x-a: &a {restart: always, labels: [a=b]}\nservices:\n  a:\n    <<: *a\n    build: {context: ., args: [X=$PW]}\n    secrets: [s]\n    networks: {n: {aliases: [b]}}\n    deploy: {replicas: 2}\n    x-fleet: {Memory: 1G}\nsecrets: {s: {environment: PW}}\nnetworks: {n: {external: true}}\n---\nservices: {a: {labels: !reset []}}\n',
    'x-n: &n c\nservices:\n  a: {image: a, configs: [*n], networks: [*n], volumes: [{type: volume, source: *n, target: /v}]}\nconfigs: {*n : {content: a}}\nnetworks: {*n : {name: n}}\nvolumes: {*n : {name: v, labels: [a=b]}}\n',
  ],
  words: [
    ...[': ', '- ', '\n', '\n    ', '\t', '{', '}', '[', ']', '"', "'", '|', '&a ', '*a', '<<: ', '? ', '---\n', '\f'],
    ...[
      '$',
      '$$',
      '${',
      ':-',
      ':?',
      '%',
      '\\',
      '\\n',
      ';',
      '#',
      '~',
      '../',
      '0x',
      '1e9',
      '!override ',
      '!!merge ',
      '/../',
      '\0',
      '\xff',
    ],
    ...['__proto__', 'constructor', 'entrypoint: ', 'env_file: ', 'user: ', 'tmpfs: ', 'network_mode: ', 'service:'],
  ],
  check: (input) => {
    const [text = '', env = ''] = input.split('\f')
    const files = { '.env': `${env}\n`, 'www/a': '', Dockerfile: 'ARG V=1\nFROM node:$V\n' }
    const { problems, conversion } = convert(text, { ...files, '.env': `PW=open-sesame\n${env}` })
    for (const { path, line, message, remedy } of problems) {
      expect(line).toBeGreaterThan(0)
      expect(line).toBeLessThanOrEqual((path === '.env' ? `\n${env}` : text).split('\n').length + 1)
      expect([message, remedy]).not.toContain('')
    }
    const generated = conversion?.files ?? []
    expect(generated.flatMap((file) => file.text.match(/^(?:Environment|Exec|BuildArg)=.*open-sesame/m) ?? [])).toEqual(
      [],
    )
    // `convert` writes these paths.
    expect(generated.filter(({ path }) => path.includes('/'))).toEqual([])
    expect(conversion?.shipped.filter((path) => /^\/|(?:^|\/)\.\.(?:\/|$)/.test(path)) ?? []).toEqual([])
    // A value must not be able to add a line or a key.
    const broken = translateQuadlet(generated).problems.filter(({ kind }) =>
      /^(?:bad-line|unknown-key|dropped-value)$/.test(kind),
    )
    expect(broken).toEqual([])
    return problems.map(({ remedy }) => remedy.slice(0, 16)).join()
  },
})
