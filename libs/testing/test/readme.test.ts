import { it } from 'vitest'
import { expectReadmeExample } from '../support/readme-example.ts'

it('the example of the README prints what the README says', () => expectReadmeExample(import.meta.url))
