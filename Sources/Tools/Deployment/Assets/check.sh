# shellcheck shell=sh
# Reports facts about a host, and changes nothing. The standard input is the start of the package.
#   NAME UNIT SETTINGS-FILE DATA-DIRECTORY deb|tar|none [resolve=NAME]... [connect=HOST:PORT]...
#     [source=HOST]... [secrets=DIRECTORY] [writable=DIRECTORY]...
name=$1 unit=$2 settings=$3 data=$4 format=$5
shift 5
state=/var/lib/millrace-deploy
setting() { tr -d '\r' <"$1" | sed -n "s/^ *$2[ =:][ =:]*//p" | tail -n 1; }
free_kib() { df -Pk -- "$1" | sed -n '2s/^[^ ]* *[0-9]* *[0-9]* *\([0-9]*\).*/\1/p'; }

package_facts() {
    case $format in
    deb)
        control=$(dpkg-deb --ctrl-tarfile - | tar -xOf - ./control)
        [ "$(echo "$control" | setting /dev/stdin Package)" = millrace ] || return 0
        fact package-version "$(echo "$control" | setting /dev/stdin Version)"
        fact package-architecture "$(echo "$control" | setting /dev/stdin Architecture)"
        ;;
    tar)
        top=$(tar -tzf - | head -n 1)
        fact package-version "$(echo "$top" | sed -n 's|^millrace-\([0-9.]*\)-linux-.*/$|\1|p')"
        fact package-architecture "$(echo "$top" | sed -n 's|^millrace-.*-linux-\(.*\)/$|\1|p')"
        ;;
    esac
}

system_facts() {
    fact system "$(setting /etc/os-release PRETTY_NAME | tr -d '"')"
    fact architecture "$(uname -m)"
    fact glibc "$(getconf GNU_LIBC_VERSION | cut -d ' ' -f 2)"
    fact machine "$(cat /proc/sys/kernel/random/boot_id) $(readlink /proc/self/ns/net)"
    fact addresses "$(hostname -I)"
    [ ! -d /run/systemd/system ] || fact systemd
    ! command -v apt-get >/dev/null || fact apt
    for tool in cmp find flock gzip runuser setpriv sha256sum tar timeout useradd xargs; do
        command -v "$tool" >/dev/null || fact missing-tool "$tool"
    done
    # State 0A is LISTEN.
    cat /proc/net/tcp /proc/net/tcp6 | while read -r _ address _ status _; do
        [ "$status" != 0A ] || fact listening "$((0x${address##*:}))"
    done
    fact system-free "$(free_kib /var/lib)"
}

installation_facts() {
    status=$(dpkg-query --show --showformat='${db:Status-Status} ${Version}' millrace)
    case $status in
    '' | not-installed* | config-files*)
        fact version "$(/usr/bin/millrace --version | cut -d ' ' -f 2)"
        [ ! -e $state/unpacking ] || fact incomplete
        ;;
    *)
        fact deb
        fact version "${status#* }"
        [ "${status% *}" = installed ] || fact incomplete
        ;;
    esac
    for service in "$unit" millrace-console millrace-registry; do
        ! is_running "$service" || fact running "$service"
        case $(systemctl is-active "$service") in *activating) fact changing "$service" ;; esac
        ! is_stale "$service" || fact stale "$service"
        ! systemctl is-enabled --quiet "$service" || fact enabled "$service"
    done
    [ ! -e "/etc/millrace/$unit.restart-pending" ] || fact restart-pending
    fact files "$(cat "$state/$name.files")"
    fact services "$(cat "$state/$name.services")"
    fact settings "$(digest "/etc/millrace/$settings")"
    fact deployed-settings "$(cat "$state/$name.settings")"
    fact worker-name "$(setting /etc/millrace/worker.properties millrace.worker.name)"
    [ -n "$data" ] || ! /usr/share/millrace/install-python --check >/dev/null || fact python
}

mount_facts() {
    parent=$1
    while [ "$parent" != / ]; do
        if findmnt --fstab --mountpoint "$parent" >/dev/null && ! mountpoint -q "$parent"; then
            fact unmounted "$parent"
        fi
        parent=$(dirname "$parent")
    done
}

# The secrets and writable paths that no deployment has installed.
job_facts() {
    deployed=$state/$name.secrets
    list_secrets "$1" | while IFS= read -r secret; do
        [ -e "$deployed/$secret" ] || fact own-secret "$secret"
    done
    list_secrets "$deployed" | while IFS= read -r secret; do
        cmp -s "$deployed/$secret" "$1/$secret" || fact edited-secret "$secret"
    done
    grep -h --exclude=cluster.conf '^ *ReadWritePaths *=.' "/etc/systemd/system/$unit.service.d/"*.conf |
        while read -r line; do fact own-writable "$line"; done
}

writable_facts() {
    mount_facts "$1"
    [ -d "${1%/*}/" ] || fact missing-parent "${1%/*}"
}

data_facts() {
    existing=$data
    while [ ! -e "$existing" ]; do existing=$(dirname "$existing"); done
    fact data-free "$(free_kib "$existing")"
    fact data-file-system "$(stat -f -c %T "$existing")"
    mount_facts "$data"
    [ ! -e /etc/millrace/founded ] || fact founded
    if [ -e "$data/meta.properties" ]; then
        fact formatted
        fact data-cluster "$(setting "$data/meta.properties" cluster.id)"
        fact data-node "$(setting "$data/meta.properties" node.id)"
        fact metadata-log "$(find "$data/__cluster_metadata-0/" -name '*.log' -size +0 -print -quit)"
    elif [ -e "$data" ]; then
        # An interrupted format leaves only checkpoints and temporary files.
        fact foreign-file "$(find -H "$data" -name lost+found -prune -o ! -type d ! -name .lock \
            ! -name '*.checkpoint' ! -name '*.tmp' ! -name '*.part' -print -quit)"
    fi
}

# The address from which the host reaches another, in the notation of /proc. It sends nothing.
source_address() {
    # shellcheck disable=SC2016 # bash expands the arguments
    bash -c 'exec 3<>"/dev/udp/$0/9" && inode=$(stat -L -c %i /proc/$$/fd/3) &&
        cat /proc/net/udp /proc/net/udp6 | while read -r _ own _ _ _ _ _ _ _ found _; do
            [ "$found" != "$inode" ] || echo "${own%:*}"
        done' "$1"
}

fact first-time "$(date +%s.%N)"
{
    package_facts
    # A step of an interrupted run may still be changing this host.
    [ ! -e $state/lock ] || flock --wait 120 $state/lock true || fact busy
    system_facts
    installation_facts
    [ -z "$data" ] || data_facts
    for word; do
        case $word in
        resolve=*) fact resolved "${word#*=} $(getent ahosts "${word#*=}" | sed -n '1s/ .*//p')" ;;
        secrets=*) job_facts "${word#*=}" ;;
        writable=*) writable_facts "${word#*=}" ;;
        source=*) fact source "$(source_address "${word#*=}")" ;;
        connect=*) probe "${word#*=}" & ;;
        esac
    done
    wait
} 2>/dev/null
fact last-time "$(date +%s.%N)"
