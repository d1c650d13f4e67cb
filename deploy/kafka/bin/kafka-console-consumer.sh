#!/usr/bin/env bash
# Print the records of topics, through `millrace consume`.
#
# usage: kafka-console-consumer.sh --bootstrap-server HOST:PORT (--topic NAME | --include REGEX) [flags]
#
#   --from-beginning                Start at the first record, unless the group has committed offsets
#   --group NAME                    Join this consumer group, and commit offsets
#   --partition N [--offset START]  Read one partition, from an offset, earliest or latest
#   --max-messages N                Exit after N records
#   --timeout-ms MS                 Exit when no record has arrived for this long
#   --isolation-level LEVEL         Use read_uncommitted (the default) or read_committed
#   --property KEY=VALUE            Set print.timestamp, print.partition, print.offset, print.headers, print.key,
#                                   print.value, key.separator, line.separator, null.literal, key.deserializer
#                                   or value.deserializer (also --formatter-property)
#   --formatter-config FILE         Read those properties from a file
#   --key-deserializer CLASS        Use Kafka's String, Short, Integer, Long, Float or Double deserializer
#   --value-deserializer CLASS      Do the same for values
#   --consumer-property KEY=VALUE   Set group.id, auto.offset.reset, enable.auto.commit, isolation.level,
#                                   client.id or a security setting (also --command-property)
#   --consumer.config FILE          Read those properties from a file (also --command-config)
# shellcheck source=deploy/kafka/properties.sh
source "$(dirname "$(readlink -f "$0")")/../properties.sh" || exit

accept_connection_flags
accept switch from-beginning new-consumer
accept value topic include whitelist group partition offset max-messages timeout-ms isolation-level consumer.config \
    formatter formatter-config key-deserializer value-deserializer
accept repeated property formatter-property consumer-property command-property
refuse "use --bootstrap-server" broker-list
refuse "use --include REGEX" blacklist
refuse "remove it, and remove the deserializer that fails" skip-message-on-error
refuse "remove it" enable-systest-events delete-consumer-offsets
parse_flags "$@"
selector=$(exactly_one topic include whitelist)
only_with topic partition
only_with partition offset
at_most_one from-beginning offset >/dev/null
case ${given[formatter]-kafka.tools.DefaultMessageFormatter} in
    kafka.tools.DefaultMessageFormatter | org.apache.kafka.tools.consumer.DefaultMessageFormatter) ;;
    *) usage_error "--formatter supports only DefaultMessageFormatter; use millrace consume --format or --decode, or millrace group describe" ;;
esac
flags=(--total)

add_position() {
    local start=${client[auto.offset.reset]-} group=${given[group]-${client[group.id]-}} commits=${client[enable.auto.commit]-true}
    [[ $start =~ ^(earliest|latest|)$ ]] || usage_error "auto.offset.reset must be earliest or latest; for a time, run millrace consume --offset @TIME"
    if has from-beginning; then
        [[ $start != latest ]] || usage_error "--from-beginning cannot be used with auto.offset.reset=latest"
        start=earliest
    fi
    [[ ${client[group.id]-$group} == "$group" ]] || usage_error "--group $group and group.id=${client[group.id]} differ; remove one"
    if has partition; then
        [[ -z $group ]] || usage_error "--partition cannot be used with a group"
        # With --partition, Kafka does not start at auto.offset.reset.
        has from-beginning || start=${given[offset]-latest}
        [[ ${start,,} =~ ^(earliest|latest|[0-9]+)$ ]] || usage_error "--offset must be earliest, latest or a number from 0, not $start"
        flags+=("--partition=${given[partition]}")
    elif [[ -n $group ]]; then
        flags+=("--group=$group")
        [[ ${commits,,} =~ ^(true|false)$ ]] || usage_error "enable.auto.commit must be true or false, not $commits"
        if [[ ${commits,,} == true ]]; then flags+=(--commit-start); else flags+=(--no-commit); fi
    fi
    start=${start:-latest}
    flags+=("--offset=${start,,}")
}

add_limits() {
    local name
    for name in max-messages timeout-ms; do [[ ${given[$name]-} != -1 ]] || unset "given[$name]"; done
    check_numbers max-messages timeout-ms
    [[ ${given[max-messages]-} != 0 ]] || { echo "Processed a total of 0 messages" >&2; exit; }
    ! has max-messages || flags+=("--count=${given[max-messages]}")
    ! has timeout-ms || flags+=("--idle-exit=${given[timeout-ms]}ms")
    case ${given[isolation-level]-${client[isolation.level]-read_uncommitted}} in
        read_committed) ;;
        read_uncommitted) flags+=(--uncommitted) ;;
        *) usage_error "the isolation level must be read_committed or read_uncommitted" ;;
    esac
}

# add_deserializer key|value
add_deserializer() {
    local class=${given[$1-deserializer]-${console[$1.deserializer]-StringDeserializer}}
    case ${class#org.apache.kafka.common.serialization.} in
        StringDeserializer) ;;
        ShortDeserializer) flags+=("--$1-type=int16") ;;
        IntegerDeserializer) flags+=("--$1-type=int32") ;;
        LongDeserializer) flags+=("--$1-type=int64") ;;
        FloatDeserializer) flags+=("--$1-type=float32") ;;
        DoubleDeserializer) flags+=("--$1-type=float64") ;;
        *) usage_error "the $1 deserializer $class is not supported; for Avro, Protobuf or JSON Schema, run millrace consume --decode" ;;
    esac
}

# Prints the timestamp type that the topics are set to.
timestamp_type() {
    local each types
    types=$(for each in "${topics[@]}"; do
        # A topic that does not exist yet gets the default.
        if rows config describe -- topic "$each" 2>/dev/null | grep -P '^message\.timestamp\.type\tLogAppendTime' >/dev/null; then
            echo LogAppendTime
        else
            echo CreateTime
        fi
    done | sort -u)
    [[ $types != *$'\n'* ]] || usage_error "print.timestamp requires topics with the same message.timestamp.type; read them separately"
    printf '%s' "$types"
}

add_format() {
    local columns=() column format='' between=${console[key.separator]-$'\t'} end=${console[line.separator]-$'\n'}
    if is_true print.timestamp; then column=$(timestamp_type); columns+=("$column:%T"); fi
    ! is_true print.partition || columns+=(Partition:%p)
    ! is_true print.offset || columns+=(Offset:%o)
    ! is_true print.headers || columns+=(%L)
    ! is_true print.key || columns+=(%k)
    ! is_true print.value true || columns+=(%v)
    between=${between//\\/\\\\} end=${end//\\/\\\\}
    for column in "${columns[@]}"; do format+=${format:+${between//%/%%}}$column; done
    flags+=("--format=$format${format:+${end//%/%%}}" "--null-text=${console[null.literal]-null}")
}

connect_client consumer
check_client_properties group.id auto.offset.reset enable.auto.commit isolation.level allow.auto.create.topics
load_properties console "${given[formatter-config]-}" property formatter-property
check_console_properties print.{timestamp,partition,offset,headers,key,value} {key,line,headers}.separator null.literal \
    {key,value}.deserializer
require_default headers.separator ,
add_position
add_limits
add_deserializer key
add_deserializer value
wait_for_brokers
if has topic; then
    topics=("${given[topic]}")
    creates=${client[allow.auto.create.topics]-true}
    [[ ${creates,,} != true ]] || flags+=(--auto-create)
else
    names=$(matching_topics "${given[$selector]}")
    [[ -n $names ]] || fail "no topic matches ${given[$selector]}; create the topics first"
    mapfile -t topics <<<"$names"
fi
add_format
exec "$millrace" consume "${connection[@]}" "${flags[@]}" -- "${topics[@]}"
