import { expect, it } from 'vitest'
import { mayHoldSecret } from './secrets.ts'

it.each([
  '-----BEGIN EC PRIVATE KEY-----',
  'PrivateKey = a',
  'password: a',
  'passwd=a',
  'passphrase a',
  'client_secret=a',
  'token: a',
  'credentials=a',
  'api_key=a',
  'AWS_ACCESS_KEY=a',
  '{"auths":{}}',
  'Authorization: Basic a',
  'postgres://ann:a@db/shop',
])('%s looks like a secret', (text) => expect(mayHoldSecret(text)).toBe(true))

it.each(['author=ann', 'https://example.org/@ann'])('%s does not look like a secret', (text) =>
  expect(mayHoldSecret(text)).toBe(false),
)
