import { shellScript } from './shell-script.ts'

export const FOREIGN_K3S = shellScript('host/scripts/foreign-k3s.sh')
