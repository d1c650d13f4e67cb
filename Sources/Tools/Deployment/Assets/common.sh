# shellcheck shell=sh
# The start of the scripts that `millrace cluster deploy` runs as root on a host.
export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
umask 022
cd /

fact() { printf 'millrace-fact %s %s\n' "$1" "$(printf %s "${2-yes}" | tr '\n' ' ')"; }
digest() { [ ! -e "$1" ] || sha256sum <"$1" | cut -d ' ' -f 1; }
list_secrets() { [ ! -d "$1" ] || find -L "$1" -mindepth 1 -maxdepth 2 -name '.*' -prune -o -type f -printf '%P\n' | sed -n '\|/|p'; }
is_running() { systemctl is-active --quiet "$1"; }

# Whether a unit runs an executable that a package has replaced.
is_stale() {
    process=$(systemctl show --property=MainPID --value "$1")
    case $(readlink "/proc/$process/exe") in *' (deleted)') true ;; *) false ;; esac
}

# A refused connection shows that no firewall is in the way.
probe() {
    # shellcheck disable=SC2016 # bash expands the arguments
    error=$(timeout 4 bash -c ': <>"/dev/tcp/$0/$1"' "${1%:*}" "${1##*:}" 2>&1)
    case $?:$error in
    124:* | *'No route to host'* | *'Network is unreachable'*) fact blocked "$1" ;;
    esac
}
