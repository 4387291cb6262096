import { fileKeystore, listsRepository, lockRunner, runEmbeddedRunner } from '../../../runner/index.ts'
import type { CommandSpec } from '../command.ts'
import { serviceLog } from '../output/service-log.ts'
import { assertHasRepositories, createUpSecrets, UP_FILES, upEnvironment } from '../session/up-settings.ts'
import { findConfigRoot } from '../workspace/clusters.ts'
import { requireRunnerConfig } from '../workspace/runner-file.ts'

export const up: CommandSpec<unknown> = {
  details:
    "Polls GitHub, GitLab or Gitea every 20 seconds, so it needs no webhook and no inbound port. The runner enrolls itself for the `repositories` in `runner.yaml`. The app's settings come from the environment and from `up.env` in the state directory, which `slipway setup` writes. Runs until it receives SIGTERM or Ctrl-C; an interrupted job resumes at the next start.",
  output: 'the log, one JSON document per line (also the default without a terminal)',
  exits: { 0: 'stopped by a signal', 1: 'a setting is invalid, enrollment failed, or it is already running' },
  async run({ globals, terminal }) {
    const { secretsOf } = await import('../../entry/config.ts')
    const { readEmbeddedConfig, serveEmbedded } = await import('../../entry/embedded.ts')
    const root = await findConfigRoot(globals, terminal)
    const runner = await requireRunnerConfig(root, globals, terminal)
    assertHasRepositories(runner)
    const keys = fileKeystore(runner.state)
    using _ = lockRunner(keys)
    await createUpSecrets(keys)
    const environment = await upEnvironment(runner.state, terminal.environment)
    const config = readEmbeddedConfig(environment, keys.path(UP_FILES.settings))
    const log = serviceLog(terminal, globals.json, secretsOf(config))
    // Reading this installs the signal handlers. Do it before starting, so that a signal shuts down gracefully.
    const { interrupted } = terminal
    let latest = runner
    await using app = await serveEmbedded({ ...config, serves: (repo) => listsRepository(latest, keys, repo) }, log)
    const tokenFile = environment['SLIPWAY_DASHBOARD_TOKEN_FILE']
    const isOnLan = config.dashboardListen !== undefined
    const url = isOnLan ? config.publicUrl : app.url
    log.info(`the dashboard is at ${url}${tokenFile === undefined ? '' : ` and its token is in ${tokenFile}`}`)
    if (config.localOnly)
      log.info(`to reach it from the LAN, set SLIPWAY_DASHBOARD_LISTEN=ADDRESS:PORT in ${keys.path(UP_FILES.settings)}`)
    if (isOnLan && new URL(url).protocol === 'http:')
      log.warn(
        'the dashboard uses plain HTTP, so others on the network can capture its token and read every page; set SLIPWAY_TLS_CERTIFICATE_FILE and SLIPWAY_TLS_KEY_FILE for HTTPS',
      )
    await runEmbeddedRunner(app, runner, keys, log, interrupted, async () => {
      latest = await requireRunnerConfig(root, globals, terminal)
      const added = latest.repositories.filter((name) => !runner.repositories.includes(name))
      if (added.length > 0) log.warn(`restart slipway up to enroll its runner for ${added.join(', ')}`)
      return latest
    })
    return 0
  },
}
