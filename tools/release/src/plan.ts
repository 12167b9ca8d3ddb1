/** Decides what a run of the release does, or why it must not start. */
import { ReleaseError } from './errors.ts'
import type { ChangelogSection } from './markdown.ts'

/** Where the release goes. */
export type Destination =
  /** Nowhere: a dry run. */
  | { readonly kind: 'none'; readonly isQuick: boolean }
  /** The tag is pushed, and the workflow that it starts publishes. */
  | { readonly kind: 'origin' }
  /** This run is that workflow's build: it writes the files that the next job signs and publishes. */
  | { readonly kind: 'workflow'; readonly tag: string; readonly repositoryUrl: string }
  /** The npm packages go to this registry, and nothing is pushed. */
  | { readonly kind: 'registry'; readonly url: string }

/** The state of the checkout. */
export type Checkout = {
  readonly version: string
  readonly url: string
  readonly changelog: ChangelogSection
  readonly isClean: boolean
  /** Whether HEAD has the tag of `version`. */
  readonly isTagged: boolean
}

export type Plan =
  /** `specifier` is what `nx release version` gets. */
  | { readonly kind: 'new'; readonly specifier: string }
  /** HEAD is a release already: only its remaining steps are done. */
  | { readonly kind: 'resume' }

const isBump = (specifier: string): boolean => ['major', 'minor', 'patch'].includes(specifier)

/**
 * @param specifier `major`, `minor`, `patch` or a version; default: the version in the changelog's newest heading
 * @throws ReleaseError `release/not-ready`, `release/bad-version`, `release/bad-setting`
 */
export function planRelease(checkout: Checkout, destination: Destination, specifier?: string): Plan {
  checkDestination(checkout, destination)
  const { version, changelog, isTagged } = checkout
  const wanted = specifier ?? changelog.version
  if (isTagged && changelog.isReleased && (wanted === version || isBump(wanted ?? ''))) return { kind: 'resume' }
  if (destination.kind === 'workflow') {
    throw new ReleaseError('release/not-ready', `CHANGELOG.md has no release ${version}`, {
      hint: `delete the tag ${destination.tag}, and make it with: npm run release -- --publish`,
    })
  }
  if (changelog.isReleased || changelog.text === '') {
    throw new ReleaseError('release/not-ready', 'CHANGELOG.md lists no unreleased changes', {
      hint: 'describe them at its top, under "## Unreleased"',
    })
  }
  if (wanted === undefined || !(isBump(wanted) || /^(0|[1-9]\d*)(\.(0|[1-9]\d*)){2}$/.test(wanted))) {
    const problem = wanted === undefined ? 'the new version is not named' : `${wanted} is not a release version`
    throw new ReleaseError('release/bad-version', problem, {
      hint: 'name major, minor, patch or three numbers: npm run release -- minor',
    })
  }
  if (!isBump(wanted) && wanted.localeCompare(version, 'en', { numeric: true }) < 0) {
    throw new ReleaseError('release/bad-version', `${wanted} is lower than the current version, ${version}`, {
      hint: 'name a higher one: npm run release -- minor',
    })
  }
  return { kind: 'new', specifier: wanted }
}

function checkDestination({ version, url, isClean, isTagged }: Checkout, destination: Destination): void {
  if (destination.kind === 'none') return
  if (!isClean)
    throw new ReleaseError('release/not-ready', 'there are uncommitted changes', { hint: 'commit or stash them' })
  const isLoopback =
    destination.kind === 'registry' && /^http:\/\/(127\.0\.0\.1|localhost|\[::1\])[:/]/.test(destination.url)
  if (url.includes('/OWNER/') && !isLoopback) {
    throw new ReleaseError('release/bad-setting', 'repository.url in package.json still has the placeholder OWNER', {
      hint: 'set it, and config.scope beside it; every published link depends on it',
    })
  }
  if (destination.kind !== 'workflow') return
  if (!isTagged || destination.tag !== `v${version}`) {
    throw new ReleaseError(
      'release/not-ready',
      `the workflow runs for ${destination.tag}, not for the tag v${version}`,
      {
        hint: 'make the tag in a clone, with: npm run release -- --publish',
      },
    )
  }
  if (destination.repositoryUrl !== url) {
    throw new ReleaseError(
      'release/bad-setting',
      `repository.url in package.json is not ${destination.repositoryUrl}`,
      {
        hint: 'correct it; npm refuses provenance from another repository',
      },
    )
  }
}
