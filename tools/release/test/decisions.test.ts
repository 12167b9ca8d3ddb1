import { describe, expect, it } from 'vitest'
import { publishedManifest, selectPackages } from '../src/manifest.ts'
import { newestSection, withAbsoluteLinks, withInstallCommand } from '../src/markdown.ts'
import { type Checkout, type Destination, planRelease } from '../src/plan.ts'
import { pagesUrlOf, renameScope } from '../src/project.ts'

const url = 'https://github.com/Acme/cluster'

describe('planRelease', () => {
  const under = (heading: string) =>
    newestSection(`# Changelog\n\n## ${heading}\n\n- A change.\n\n## 0.1.0 — 2027-01-01\n`)
  const fresh: Checkout = { version: '0.9.0', url, changelog: under('Unreleased'), isClean: true, isTagged: false }
  const released = { changelog: under('0.9.0 — 2027-02-01'), isTagged: true }
  const dryRun: Destination = { kind: 'none', isQuick: false }
  const origin: Destination = { kind: 'origin' }
  const workflow = { kind: 'workflow', tag: 'v0.9.0', repositoryUrl: url } as const
  const placeholder = { url: 'https://github.com/OWNER/cluster' }

  it.each<[string, Partial<Checkout>, Destination, string | undefined, string]>([
    ['takes the version from the changelog', { changelog: under('0.9.0 — unreleased') }, origin, undefined, '0.9.0'],
    ['compares versions as numbers', {}, origin, '0.10.0', '0.10.0'],
    ['allows a dry run with changes and the placeholder', { isClean: false, ...placeholder }, dryRun, 'minor', 'minor'],
    [
      'allows the placeholder on loopback',
      placeholder,
      { kind: 'registry', url: 'http://localhost:1' },
      'minor',
      'minor',
    ],
    ['does not raise the version twice', released, origin, 'minor', 'resume'],
    ['continues the tagged release in the workflow', released, workflow, undefined, 'resume'],
  ])('%s', (_, checkout, destination, specifier, wanted) => {
    const plan = planRelease({ ...fresh, ...checkout }, destination, specifier)
    expect(plan.kind === 'new' ? plan.specifier : plan.kind).toBe(wanted)
  })

  it.each<[string, Partial<Checkout>, Destination, string | undefined]>([
    ['uncommitted changes', { isClean: false }, origin, 'minor'],
    ['placeholder OWNER', placeholder, origin, 'minor'],
    ['placeholder OWNER', placeholder, { kind: 'registry', url: 'https://npm.example.com' }, 'minor'],
    ['is not named', {}, dryRun, undefined],
    ['not a release version', {}, dryRun, '1.0.0-rc.1'],
    ['lower than the current', {}, dryRun, '0.8.9'],
    ['no unreleased changes', { ...released, isTagged: false }, dryRun, 'minor'],
    ['no unreleased changes', released, origin, '1.0.0'],
    ['has no release 0.9.0', { isTagged: true }, workflow, undefined],
    ['not for the tag', released, { ...workflow, tag: 'main' }, undefined],
    [
      'is not https://github.com/fork/x',
      released,
      { ...workflow, repositoryUrl: 'https://github.com/fork/x' },
      undefined,
    ],
  ])('refuses with "%s"', (message, checkout, destination, specifier) => {
    expect(() => planRelease({ ...fresh, ...checkout }, destination, specifier)).toThrow(message)
  })
})

it.each([
  ['[a](../wal)', `[a](${url}/blob/v1/libs/wal)`],
  ['[`a`](../../docs/store.md#limits "t")', `[\`a\`](${url}/blob/v1/docs/store.md#limits "t")`],
  ['![a](a.svg)', `![a](${url}/raw/v1/libs/kv/a.svg)`],
  ['<img src="/docs/a.png">', `<img src="${url}/raw/v1/docs/a.png">`],
  ['[a]: src/a.ts', `[a]: ${url}/blob/v1/libs/kv/src/a.ts`],
  ['[a](#here) [b](https://example.com) `c[0](d)`\n[^1]: note\n```js\ne[0](f)\n```', undefined],
])('makes the links of %j absolute', (markdown, wanted) => {
  expect(withAbsoluteLinks(markdown, 'libs/kv', url, 'v1')).toBe(wanted ?? markdown)
})

it('puts the install command after the first paragraph, once', () => {
  const readme = withInstallCommand('# a\n\n`a` does this.\n\n```ts\nx\n```\n', 'npm install a')
  expect(readme).toBe('# a\n\n`a` does this.\n\n```sh\nnpm install a\n```\n\n```ts\nx\n```\n')
  expect(withInstallCommand(readme, 'npm install a')).toBe(readme)
})

it('renames the scope in names and package URLs, and not in addresses', () => {
  const text = '@cluster/a "@cluster/b/c" \\n@cluster/d pkg:npm/%40cluster/e root@cluster/f @clusters/g'
  expect(renameScope(text, '@x')).toBe('@x/a "@x/b/c" \\n@x/d pkg:npm/%40x/e root@cluster/f @clusters/g')
})

it('knows the address of GitHub Pages, and of no other host', () => {
  expect([url, 'https://example.com/a/b'].map(pagesUrlOf)).toEqual(['https://acme.github.io/cluster', undefined])
})

it('publishes a program without its bundled dependencies and its entries for the sources', () => {
  const [bin, exports] = [{ a: 'dist/a.cjs' }, { './flags': { '@cluster/source': './src/flags.ts' } }]
  const source = { name: '@cluster/a', version: '1.0.0', bin, exports, dependencies: { b: '1' }, nx: {} }
  const project = { root: '.', version: '1.0.0', scope: '@x', url, keywords: [] }
  const manifest = publishedManifest(source, project, { folder: 'apps/a', ref: 'v1', commit: 'c' })
  expect(['bin', 'exports', 'dependencies', 'nx'].filter((field) => field in manifest)).toEqual(['bin'])
})

it('selects packages by name, and refuses one that is not published', () => {
  const a = { name: '@cluster/a', version: '1' }
  const b = { name: '@cluster/b', version: '1' }
  expect(selectPackages([b.name, b.name], [a, b])).toEqual([b])
  expect(() => selectPackages([b.name], [a])).toThrow('@cluster/b is not a published package')
})
