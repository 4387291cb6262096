import { runForgeProcess } from '../forge-process.ts'
import { simGithub } from './server.ts'

await runForgeProcess(simGithub)
