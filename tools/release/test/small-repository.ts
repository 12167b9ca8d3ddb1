/**
 * A repository with two libraries and a program, which is released in seconds. It has the real configuration of nx
 * release. Its scripts stand in for the build, the gates and `npm run package`; `gh` only records its calls.
 */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'

export const projectRoot = join(import.meta.dirname, '../../..')

const own = (path: string): string => readFileSync(join(projectRoot, path), 'utf8')
const json = (value: unknown): string => `${JSON.stringify(value, undefined, 2)}\n`

const packageFiles = (folder: string, source: string, fields: object) => ({
  [`${folder}/package.json`]: json({
    name: `@cluster/${folder.split('/')[1]}`,
    version: '0.1.0',
    type: 'module',
    files: ['dist'],
    ...fields,
  }),
  [`${folder}/README.md`]: '# Title\n\nSee the [changes](../../CHANGELOG.md).\n',
  [`${folder}/src/index.js`]: source,
})

const exports = { '.': { '@cluster/source': './src/index.js', default: './dist/index.js' } }

const files = {
  'package.json': json({
    name: 'cluster',
    version: '0.1.0',
    private: true,
    repository: { type: 'git', url: 'git+https://github.com/acme/cluster.git' },
    config: { scope: '@acme' },
    workspaces: ['libs/*', 'apps/*'],
    scripts: {
      build: 'for folder in libs/* apps/*; do mkdir -p $folder/dist && cp $folder/src/* $folder/dist; done',
      test: 'test "$FAIL" != edit || touch edited; test "$FAIL" != gates && echo >> "$CALLS" gates',
      package: 'sh package.sh',
    },
    nx: { includedScripts: [] },
  }),
  'package.sh': `mkdir -p "$3/apt"; echo "$@" > "$3/cluster_\${npm_package_version}_$7.deb"
    echo '{ "node": { "architecture": "'$7'", "version": "v26.0.0", "origin": "a test" } }'`,
  'nx.json': json({ analytics: false, release: JSON.parse(own('nx.json')).release }),
  'tools/config/version-actions.cjs': own('tools/config/version-actions.cjs'),
  '.gitignore': own('.gitignore'),
  LICENSE: 'A licence\n',
  'CHANGELOG.md': '# Changelog\n\n## 0.1.0 — unreleased\n\n- The [first](libs/base) of `@cluster/base`.\n',
  'examples/one/package.json': json({ dependencies: { '@cluster/app': '^0.1.0' } }),
  ...packageFiles('libs/app', 'export const answer = 42\n', { exports, devDependencies: { '@cluster/base': '0.1.0' } }),
  ...packageFiles('libs/base', 'export const answer = 42\n', { exports }),
  ...packageFiles('apps/tool', '', { private: true }),
  'apps/tool/src/version.ts': "export const version = '0.1.0'\nexport const etcdVersion = '2.3.8'\n",
}

/**
 * npm, but it records and can fail a publication, except to the temporary registry of the release itself. It turns
 * provenance off, which needs a real CI job.
 */
const npmWrapper = `#!/bin/sh
PATH=\${PATH#*:}
[ "$1" = publish ] || exec npm "$@"
case "$*" in *"--registry=\${DESTINATION:-none}"*) ;; *--registry=*) exec npm "$@" ;; esac
echo "npm publish $(basename "$2") $3" >> "$CALLS"
npm config get @acme:registry | grep -q 127.0.0.1 &&
  [ "$FAIL" != "$(basename "$2")" ] && exec npm "$@" --provenance=false
`

const ghStub = `#!/bin/sh
[ "$2" = view ] && exec cat "$CALLS.draft"
echo "gh $*" | sed 's|/[^ ]*/dist/release/||g; s| --repo [^ ]*||; s| --notes-file.*||' >> "$CALLS"
[ "$FAIL" = "$2" ] && exit 1
[ "$2" = create ] && echo true > "$CALLS.draft" && for last; do cp "$last" "$CALLS.notes" 2>/dev/null; done
[ "$2" = edit ] && echo false > "$CALLS.draft"
exit 0
`

/** Creates the repository with an `origin`, in a temporary folder. */
export function createSmallRepository() {
  const folder = mkdtempSync(join(tmpdir(), 'cluster-small-'))
  const [root, calls] = [join(folder, 'checkout'), join(folder, 'calls')]
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), text, { mode: 0o755 })
  }
  const git = (...args: string[]): string =>
    execFileSync('git', args, { cwd: root, encoding: 'utf8', stdio: 'pipe' }).trim()
  for (const [path, text] of Object.entries({ ...files, '../bin/npm': npmWrapper, '../bin/gh': ghStub }))
    write(path, text)
  execFileSync('npm', ['install', '--package-lock-only', '--no-audit', '--silent'], { cwd: root })
  git('init', '--initial-branch=main')
  git('config', 'user.name', 'Ann')
  git('config', 'user.email', 'ann@example.com')
  git('add', '--all')
  git('commit', '--message', 'first')
  git('clone', '--bare', '.', '../origin.git')
  git('remote', 'add', 'origin', join(folder, 'origin.git'))
  return {
    root,
    git,
    write,
    read: (path: string): string => readFileSync(join(root, path), 'utf8'),
    env: { PATH: `${folder}/bin:${process.env['PATH']}`, CALLS: calls, GITHUB_ACTIONS: '' },
    /** The recorded calls since the last time. */
    takeCalls: (): readonly string[] => {
      const lines = existsSync(calls) ? readFileSync(calls, 'utf8').trim().split('\n') : []
      rmSync(calls, { force: true })
      return lines
    },
    [Symbol.dispose]: () => rmSync(folder, { recursive: true, force: true }),
  }
}
