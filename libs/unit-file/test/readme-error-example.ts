import { renderCommandLine, UnitFileError } from '@cluster/unit-file'

try {
  renderCommandLine(['/bin/echo', 'a\0b'])
} catch (error) {
  if (!(error instanceof UnitFileError)) throw error
  console.log(`${error.code}: ${error.message}`)
}
