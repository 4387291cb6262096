# Prints whether the K3s server is stopped. Read-only.

export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
source ./is-stopped.sh
if is_k3s_server_stopped; then echo stopped=yes; else echo stopped=no; fi
