/** The Node in the package, by its source. Both are releases with long-term support; conda-forge gets them later than npm. */
export const nodeVersions = { condaForge: '26.10.0', npm: '26.15.1' } as const
