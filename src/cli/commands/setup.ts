import type { CommandSpec } from '../command.ts'
import { SETUP_OPTIONS, type SetupOptions } from '../setup/options.ts'

export const setup: CommandSpec<SetupOptions> = {
  arguments: '[cluster]',
  argumentText: "Cluster name (default: the repository's first cluster, or home)",
  options: SETUP_OPTIONS,
  details:
    "Run it in a clone of your repository. It creates a GitHub App or checks a GitLab or Gitea token, connects Proxmox or existing hosts or imports a running cluster, writes a cluster, a policy, `runner.yaml` and the app's settings, and runs `doctor`. It prompts for any value that is not passed as an option; without a terminal it uses the defaults. A new cluster's Secrets are encrypted to a recovery key and to your own age identity, which is created where `sops` looks for it if you have none. Running it again resumes without overwriting anything. Secrets are stored in `.slipway/` with mode 0600, and are never taken from the command line.",
  output:
    "{ mode: 'up' | 'workers' | 'container', cluster: string, settings: string, files: string[], findings: Finding[] }; links and the Proxmox script go to standard error",
  exits: { 0: 'ready', 1: 'error, cancelled, or `doctor` found problems; run it again to resume' },
  run: async (call) => (await import('../setup/run-setup.ts')).runSetup(call),
}
