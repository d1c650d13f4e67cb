#!/bin/sh
# Creates the credentials of compose.yaml's cluster. It runs as root in the services setup and admin.
set -eu
umask 077

# copy_keys SERVICE OWNER FILE...
copy_keys() {
    volume=/volumes/$1 owner=$2
    shift 2
    install -C -m 644 ca.crt "$volume"
    install -C -m 600 -o "$owner" "$@" "$volume"
}

# On the port between nodes, a node's certificate is a super user.
as_node() {
    env -u MILLRACE_SASL_USER -u MILLRACE_SASL_PASSWORD_FILE millrace "$@" \
        -b node-1:9095,node-2:9095,node-3:9095 --ca ca.crt --cert node.crt --key node.key
}

cd /keys
case ${1:-} in
keys)
    if [ ! -e complete ]; then
        rm -f ./*
        millrace cert ca --dir .
        millrace cert node node --dir . --host node-1 --host node-2 --host node-3 --host localhost --host 127.0.0.1
        millrace cert web web --dir . --host registry --host localhost --host 127.0.0.1
        millrace cert client admin --dir . --submits
        for file in admin.password worker.password registry.password pool.key; do openssl rand -hex 32 >$file; done
        echo "delegation.token.secret.key=$(openssl rand -hex 32)" >server.properties
        sync ./*
        touch complete
    fi
    copy_keys node millrace node.crt node.key server.properties
    copy_keys worker root worker.password pool.key
    copy_keys registry millrace web.crt web.key registry.password
    copy_keys console millrace web.crt web.key
    ;;
users)
    as_node acl grant --worker User:worker
    as_node acl create --principal User:registry --topic _schemas --operation Create,DescribeConfigs,Read,Write
    as_node acl create --principal User:registry --transactional-id millrace-registry --operation Write
    # The administrator comes last, so its login shows that all users exist.
    millrace topic list >/dev/null 2>&1 || for user in worker registry admin; do
        as_node user create $user --password-file $user.password ||
            as_node user set-password $user --password-file $user.password
    done
    ;;
env)
    # Prints commands for the host's shell, which store the administrator's files and set the variables.
    # shellcheck disable=SC2016 # the host's shell expands it
    directory='"$HOME"/.config/millrace/compose'
    cat <<END
(umask 077; mkdir -p $directory && chmod 700 $directory && base64 -d | tar -C $directory -xmof -) <<FILES &&
$(tar -cf - ca.crt admin.crt admin.key admin.password | base64)
FILES
export MILLRACE_BOOTSTRAP_SERVER=127.0.0.1:19092,127.0.0.1:29092,127.0.0.1:39092 \\
    MILLRACE_CA=$directory/ca.crt MILLRACE_CERT=$directory/admin.crt MILLRACE_KEY=$directory/admin.key \\
    MILLRACE_SASL_USER=admin MILLRACE_SASL_PASSWORD_FILE=$directory/admin.password \\
    MILLRACE_SCHEMA_REGISTRY_LOGIN="admin:\$(cat $directory/admin.password)"
END
    ;;
*)
    echo "usage: cluster.sh keys|users|env" >&2
    exit 64
    ;;
esac
