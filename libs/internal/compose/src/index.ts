/**
 * Reads a Compose project as Docker Compose does, and converts it to podman's Quadlet files and the values of secrets.
 * Both steps are pure functions. Each problem cites the file and the line that the user wrote.
 * @packageDocumentation
 */

export type { GeneratedFile, NewStorage, PublishedPort } from './convert/context.ts'
export { type Conversion, type ConvertOptions, convertProject } from './convert/convert-project.ts'
export { createProjectDirectory, type DirectoryEntry, type ProjectDirectory } from './directory.ts'
export { type LoadOptions, loadProject, type Project, readProjectName, type TextFile } from './load/load-project.ts'
export type { Network, Service, Volume } from './load/schema.ts'
export type { ComposeProblem, Place } from './problem.ts'
export type { Value } from './value.ts'
