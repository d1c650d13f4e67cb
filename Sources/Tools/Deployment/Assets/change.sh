# shellcheck shell=sh
# Performs one step of `millrace cluster deploy`. Each step can be repeated. A step finishes even if
# its connection is lost, and the next one waits for it. The last line of output is its exit code.
#   package deb|tar DIGEST                 The standard input is the package.
#   stage NAME DIGEST                      The standard input is an archive of the host's directory.
#   node NAME DIGEST DATA-DIRECTORY new|join [ROLL-FLAG]...
#   worker NAME DIGEST SECRETS-DIRECTORY JOB-USER [WRITABLE-PATH]...
#   services NAME DIGEST
#   client BOOTSTRAP ARGUMENT...           Runs millrace as a super user.
state=/var/lib/millrace-deploy
credentials='--ca /etc/millrace/ca.crt --cert /etc/millrace/node.crt --key /etc/millrace/node.key'
note() { echo "deploy: $*"; }

receive() {
    cat >"$1"
    [ "$(digest "$1")" = "$2" ] || { rm -f "$1" && echo 'The upload is incomplete.' && exit 1; }
}

install_deb() {
    # needrestart would restart the services without a health check.
    export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
    # A new VM may still run apt itself. A repository that fails may not be needed.
    for _ in $(seq 60); do
        output=$(apt-get update -qq 2>&1) || true
        case $output in *'Could not get lock'*) sleep 5 ;; *) break ;; esac
    done
    echo "$output"
    dpkg --force-confold --configure -a || true
    apt-get install -qq --reinstall --allow-downgrades --no-remove -o DPkg::Lock::Timeout=300 \
        -o Dpkg::Options::=--force-confold "$1"
}

install_tar() {
    gzip -t "$1"
    previous=$(/usr/bin/millrace --version 2>/dev/null) || true
    touch $state/unpacking
    # With --no-overwrite-dir, tar would close /usr to all other users until it ends.
    tar -C / --strip-components=1 --keep-directory-symlink -xzf "$1"
    current=$(/usr/bin/millrace --version)
    for libraries in /usr/libexec/millrace/[0-9]*; do
        case "$previous $current" in *" ${libraries##*/} "*) ;; *) rm -rf "$libraries" ;; esac
    done
    getent passwd millrace >/dev/null ||
        useradd --system --user-group --shell /sbin/nologin --home-dir /var/lib/millrace millrace
    getent passwd millrace-job >/dev/null ||
        useradd --system --user-group --shell /sbin/nologin --home-dir /nonexistent millrace-job
    install -d -o millrace -g millrace -m 750 /var/lib/millrace
    install -d /etc/millrace
    install -d -m 700 /etc/millrace/secrets
    exclusion=/etc/needrestart/conf.d/millrace.conf
    [ -e $exclusion ] || [ ! -e /usr/share/millrace/needrestart.conf ] ||
        install -D -m 644 /usr/share/millrace/needrestart.conf $exclusion
    systemctl daemon-reload
    rm $state/unpacking
}

step_package() {
    file=$state/millrace.$1
    receive "$file" "$2"
    note 'installing the package'
    "install_$1" "$file"
    rm "$file"
    /usr/bin/millrace --version
}

step_stage() {
    receive $state/files.tar "$2"
    rm -rf "${state:?}/$1.d" "$state/$1.files"
    mkdir "$state/$1.d"
    tar -C "$state/$1.d" --no-same-owner -xf $state/files.tar
    rm $state/files.tar
}

# Keeps a settings file that was edited on the host, and records whether a restart is due.
prepare() {
    export folder="$state/$1.d" unit="$2" pending="/etc/millrace/$2.restart-pending"
    installed=/etc/millrace/$3
    if ! cmp -s "$folder/$3" "$installed"; then
        touch "$pending"
        [ ! -e "$installed" ] || grep -qsxF "$(digest "$installed")" "$state/$1.settings" ||
            install -m 600 "$installed" "$installed.replaced"
    fi
    ! is_stale "$unit" || touch "$pending"
    install -m 640 -g millrace "$folder/metrics.token" /etc/millrace/
    digest "$folder/$3" >>"$state/$1.settings"
}

# The install.sh of the first release restarts nothing.
# shellcheck disable=SC2016 # the variables are exported
apply='sh "$folder/install.sh" $flag &&
    if [ -e "$pending" ]; then systemctl restart "$unit" && rm "$pending"; fi'

finish() {
    digest "$installed" >"$state/$1.settings"
    echo "$2" >"$state/$1.files"
}

step_node() {
    name=$1 files=$2 data=$3
    [ "$4" != new ] || export flag=--new-cluster
    shift 4
    prepare "$name" millrace server.properties
    # A disk from another machine has that machine's user ids.
    if [ -e "$data/meta.properties" ] && [ "$(stat -c %U "$data/meta.properties")" != millrace ]; then
        find -H "$data" -depth -exec chown -h millrace:millrace {} +
    fi
    if [ $# != 0 ] && [ -e "$pending" ] && is_running millrace; then
        # shellcheck disable=SC2086 # several flags
        millrace cluster roll --yes --start-over --exec ": {id}; $apply" $credentials "$@"
    else
        sh -c "$apply"
    fi
    finish "$name" "$files"
}

# install_secrets RECORD DIRECTORY. RECORD has a copy of each deployed secret, so that no other one is deleted.
install_secrets() {
    list_secrets "$folder/secrets" | while IFS= read -r secret; do
        job=$2/${secret%/*}
        [ -d "$job" ] || install -d -m 700 "$job"
        install -D -m 600 "$folder/secrets/$secret" "$1/$secret"
        # The worker reads the file at any time.
        install -m 600 "$1/$secret" "$job/.new"
        mv -T "$job/.new" "$2/$secret"
    done
    list_secrets "$1" | while IFS= read -r secret; do
        [ -e "$folder/secrets/$secret" ] || rm -f "$2/$secret" "$1/$secret"
    done
}

# share USER [PATH]... Gives the group of jobs the rights of USER, who owns what jobs wrote before they had their own ids.
share() (
    user=$1 group=$(id -g "$1")
    shift
    for path; do
        # Running jobs delete files meanwhile.
        runuser -u "$user" -- find -H "$path" -user "$user" ! -type l ! -perm -g=rw \
            -exec chgrp "$group" {} + -exec chmod g=u {} + 2>/dev/null || true
    done
)

# allow_writing USER [PATH]...
allow_writing() {
    user=$1
    shift
    for path; do
        [ -e "$path" ] || install -d -o "$user" -g "$(id -g "$user")" -m 775 "$path"
        share "$user" "$path"
        # No account has this id, so only the group can grant the access.
        setpriv --reuid=65519 --regid="$(id -g "$user")" --clear-groups test -w "$path" ||
            note "warning: jobs cannot write to $path: let the group $(id -gn "$user") write to it"
    done

    drop_in=/etc/systemd/system/$unit.service.d/cluster.conf
    wanted=$(for path; do printf '[Unit]\nRequiresMountsFor="%s"\n[Service]\nReadWritePaths="%s"\n' "$path" "$path"; done)
    if [ "$wanted" != "$([ ! -e "$drop_in" ] || cat "$drop_in")" ]; then
        touch "$pending"
        install -d "${drop_in%/*}"
        echo "$wanted" >"$drop_in"
        systemctl daemon-reload
    fi
}

step_worker() {
    prepare "$1" millrace-worker worker.properties
    if ! /usr/share/millrace/install-python --check; then
        note 'installing Python and the PySpark client'
        touch "$pending"
        /usr/share/millrace/install-python
    fi
    install_secrets "$state/$1.secrets" "$3"
    (shift 3 && allow_writing "$@")
    # A node on this host may have installed a new ca.crt already, so install.sh sees no change.
    [ ! -e "$state/$1.ca" ] || cmp -s "$folder/ca.crt" "$state/$1.ca" || touch "$pending"
    sh -c "$apply"
    (shift 3 && share "$@")
    cp "$folder/ca.crt" "$state/$1.ca"
    finish "$1" "$2"
}

step_services() {
    sh "$state/$1.d/services.sh"
    echo "$2" >"$state/$1.services"
}

run() {
    step=$1
    shift
    if [ "$step" = client ]; then
        servers=$1
        shift
        # shellcheck disable=SC2086 # several flags
        exec millrace "$@" --bootstrap-server "$servers" $credentials
    fi
    install -d -m 700 $state
    exec 9>$state/lock
    flock --nonblock 9 || { note 'waiting for another step on this host' && flock 9; }
    trap '[ $? = 0 ] || [ -z "$unit" ] || is_running "$unit" ||
        journalctl --no-pager -q -o cat -n 12 -u "$unit"' EXIT
    "step_$step" "$@"
}

unit='' flag=''
{
    (
        set -e
        run "$@"
    ) 2>&1
    printf '\nexit %s\n' $?
} | while IFS= read -r line; do
    # If the connection is lost, only this subshell gets SIGPIPE.
    (printf 'millrace-step %s\n' "$line") 2>/dev/null
done
