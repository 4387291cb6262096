import type { AnyCommand } from '../command.ts'
import { adopt } from './adopt.ts'
import { apply } from './apply.ts'
import { backupList } from './backup-list.ts'
import { backupNow } from './backup-now.ts'
import { backupRestore } from './backup-restore.ts'
import { backupShow } from './backup-show.ts'
import { doctor } from './doctor.ts'
import { init } from './init.ts'
import { keysRevoke } from './keys-revoke.ts'
import { keysRotate } from './keys-rotate.ts'
import { keysStatus } from './keys-status.ts'
import { kubeconfig } from './kubeconfig.ts'
import { logs } from './logs.ts'
import { plan } from './plan.ts'
import { render } from './render.ts'
import { runnerEnroll } from './runner-enroll.ts'
import { runnerList } from './runner-list.ts'
import { runnerRevoke } from './runner-revoke.ts'
import { runnerStart } from './runner-start.ts'
import { schema } from './schema.ts'
import { secretsCommands } from './secrets.ts'
import { serve } from './serve.ts'
import { status } from './status.ts'
import { tokenCreate } from './token-create.ts'
import { validate } from './validate.ts'
import { verify } from './verify.ts'
import { version } from './version.ts'

/** Every command, in the order of help and reference. */
export const commands: readonly AnyCommand[] = [
  init,
  validate,
  plan,
  render,
  schema,
  apply,
  status,
  verify,
  adopt,
  logs,
  kubeconfig,
  backupNow,
  backupList,
  backupShow,
  backupRestore,
  doctor,
  ...secretsCommands,
  runnerEnroll,
  runnerStart,
  runnerList,
  runnerRevoke,
  tokenCreate,
  keysStatus,
  keysRotate,
  keysRevoke,
  serve,
  version,
]
