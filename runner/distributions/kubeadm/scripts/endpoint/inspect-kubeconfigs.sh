# Prints whether this node uses the endpoint. Read-only. Parameters: SERVER, OWN_SERVER.

source ./outdated.sh
if [ -z "$outdated" ] && [ ! -e "$restart_marker" ]; then echo switched=yes; fi
echo inspected
