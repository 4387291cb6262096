import { runForgeProcess } from '../forge-process.ts'
import { simGitlab } from './server.ts'

await runForgeProcess(simGitlab)
