import { describe } from 'vitest'
import { createFakeRepository } from './fake-repository.ts'
import { testRepositoryContract } from './repository-contract.ts'

describe('the fake repository', () =>
  testRepositoryContract(({ context }) => {
    const [fake, call] = [createFakeRepository(), context()]
    function withWrongPassword() {
      fake.fault = 'wrong-password'
      return call
    }
    return { repository: fake.port, call, withWrongPassword }
  }))
