/** Whether a row of the table still fits the code and the documents as they are. */
import { type PlantedBug, plant } from './planted-bug.ts'

/**
 * What is wrong with the row, one line each.
 *
 * @param read the text of a file from the root of the repository, or `undefined` if there is none
 */
export function misfitsOf(bug: PlantedBug, read: (path: string) => string | undefined): string[] {
  const [document, passage] = bug.promise
  const [testFile] = bug.test
  const [source, promises, test] = [bug.file, document, testFile].map(read)
  const misfits: string[] = []
  if (source === undefined) misfits.push(`there is no file ${bug.file}`)
  else {
    const count = source.split(bug.find).length - 1
    if (count !== 1) misfits.push(`its text occurs ${count} times in ${bug.file}, not once`)
    else if (plant(source, bug) === source) misfits.push('it changes nothing')
  }
  if (!promises?.includes(passage)) misfits.push(`${document} does not say: ${passage}`)
  if (test === undefined) misfits.push(`there is no file ${testFile}`)
  else if (!/(?<!\.system|\.e2e)\.test\.ts$/.test(testFile)) misfits.push(`${testFile} is not a test of npm test`)
  else if (test.includes('shared/vectors')) misfits.push(`${testFile} needs files that users do not have`)
  return misfits
}
