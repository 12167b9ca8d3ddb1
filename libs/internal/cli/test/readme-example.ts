import { defineCommand, memoryIo, outputFlag, printTable, runCommandLine, stringFlag } from '@cluster/cli'

// A program passes `createProcessIo(process)` and `process.argv.slice(2)`.
const io = memoryIo()
const argv = ['list-m']

// In a real program, each command is in a file of its own, which `load` imports.
const listMachines = defineCommand({
  usage: '[--output FORM]',
  description: 'Prints one line for each machine.',
  examples: [{ line: 'demo list-machines --output json', about: 'For a script' }],
  flags: { output: outputFlag },
  run: async (context, { flags }) => {
    const machines = [{ name: String(context), units: 3 }]
    printTable(io, flags.output, {
      heading: ['MACHINE', 'UNITS'],
      rows: machines.map(({ name, units }) => [name, String(units)]),
      json: machines,
    })
    return 0
  },
})

const code = await runCommandLine(
  {
    program: 'demo',
    version: '1.0.0',
    summary: 'Looks at machines.',
    flags: { hostName: stringFlag({ default: 'machine-one', help: 'Name of this machine' }) },
    examples: [],
    environmentPrefix: 'DEMO_',
    commands: [{ name: 'list-machines', summary: 'Print all machines', load: async () => listMachines }],
  },
  argv,
  io,
  // Builds the first argument of `run` from the global flags.
  ({ hostName }) => hostName,
)
console.log(io.written.stdout, code)
