import { expect, it } from 'vitest'
import { mayHoldSecret, redactUrls } from './secrets.ts'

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

it.each([
  ['https://ann:sesame@a.org/keys', 'https://a.org/keys'],
  ['https://ann:open@sesame@a.org/keys', 'https://a.org/keys'],
  ['https://a.org/keys?token=sesame: not found', 'https://a.org/keys?…: not found'],
  ['http://ann:sesame@a.org?sesame to http://bob:sesame@b.org?sesame', 'http://a.org?… to http://b.org?…'],
])('%s is printed as %s', (text, printed) => expect(redactUrls(text)).toBe(printed))
