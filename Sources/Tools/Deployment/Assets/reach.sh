# shellcheck shell=sh
# Reports which of these addresses the host cannot reach: HOST:PORT...
for address; do probe "$address" & done
wait
fact probed
