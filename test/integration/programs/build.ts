import { GO_PROGRAMS, goProgram } from './go-program.ts'

// Builds ahead what tests of parts would build themselves. Those whose program cannot be had are skipped by name.
for (const name of Object.keys(GO_PROGRAMS) as (keyof typeof GO_PROGRAMS)[]) {
  const { missing } = await goProgram(name)
  process.stdout.write(`${missing ?? `${name}: there`}\n`)
}
