internal import MillraceBase
internal import Server

/// The scripts that create and install a cluster on Google Compute Engine.
extension GoogleCloud {
    static let readme = """

        Google Cloud

        gcp.sh creates the VMs in gcp-hosts.txt and runs millrace cluster deploy:

            sh gcp.sh PROJECT PATH/TO/millrace.deb

        """

    func write(
        to directory: String, clusterID: Uuid, port: UInt16, dataDirectory: String,
        bucket: String?
    ) throws(CommandError) {
        try writeHosts(to: directory)
        let port = Int(port)
        let sasl = port + 3 <= UInt16.max ? ",tcp:\(port + 3)" : ""
        let header = """
            #!/bin/sh
            # Creates this Millrace cluster on Google Compute Engine and installs it.
            # It keeps existing resources and data, so you can run it again at any time.
            #
            #   sh gcp.sh [--no-address] PROJECT PACKAGE.deb
            #
            # --no-address creates VMs without external addresses, and a Cloud NAT gateway for apt.
            # MACHINE_TYPE, DISK_TYPE, DISK_SIZE, IMAGE_FAMILY and IMAGE_PROJECT in the environment
            # override the defaults below. SERVICE_ACCOUNTS=false attaches no service accounts.
            set -eu
            prefix=millrace-\(String(clusterID.high >> 32, radix: 16))
            region=\(InstallScript.quoted(region))
            subnet=\(InstallScript.quoted(subnet ?? ""))
            bucket=\(InstallScript.quoted(bucket ?? ""))
            client_ports=tcp:\(port)\(sasl)
            node_ports=tcp:\(port + 1),tcp:\(port + 2)

            """
        try LocalFiles.write(
            header + Self.helpers + Self.checks + Self.quotas + Self.resources + Self.storage
                + Self.installation,
            to: "\(directory)/\(Self.scriptFile)")
        try LocalFiles.write(
            Self.hostScript(dataDirectory: dataDirectory), to: "\(directory)/gcp-host.sh")
    }

    private static let helpers = #"""
        machine_type=${MACHINE_TYPE:-n2-standard-4}
        disk_type=${DISK_TYPE:-pd-balanced}
        disk_size=${DISK_SIZE:-150GB}
        image_family=${IMAGE_FAMILY:-}
        image_project=${IMAGE_PROJECT:-debian-cloud}
        service_accounts=${SERVICE_ACCOUNTS:-true}

        fail() { echo "gcp.sh: $1" >&2; exit "${2:-1}"; }
        no_address=false
        for word; do
            shift
            if [ "$word" = --no-address ]; then no_address=true; else set -- "$@" "$word"; fi
        done
        [ $# = 2 ] || fail 'usage: sh gcp.sh [--no-address] PROJECT PACKAGE.deb' 64
        project=$1
        case $service_accounts in
        true) ;;
        false) [ -z "$bucket" ] || fail "gs://$bucket requires SERVICE_ACCOUNTS=true" 64 ;;
        *) fail "SERVICE_ACCOUNTS must be true or false, not $service_accounts" 64 ;;
        esac
        [ -f "$2" ] || fail "the package $2 does not exist: build it with make package" 64
        command -v gcloud >/dev/null || fail 'gcloud is missing: install the Google Cloud CLI'
        command -v millrace >/dev/null || fail 'millrace is missing: add it to PATH'
        staging=$(mktemp -d)
        trap 'rm -rf "$staging"' EXIT
        cp -- "$2" "$staging/millrace.deb"
        cd -- "$(dirname -- "$0")"

        compute() { gcloud compute "$@" --project="$project" --quiet </dev/null; }
        exists() { compute "$@" >/dev/null 2>&1; }

        # Calls a function for each host, with role, name, address and zone set.
        each() { while read -r role name address zone <&3; do "$1"; done 3<"$staging/hosts"; }


        """#

    /// These run before the first billed resource is created.
    private static let checks = #"""
        # Accepts any line endings and a byte order mark.
        read_hosts() {
            [ -f gcp-hosts.txt ] || fail 'gcp-hosts.txt is missing: restore it next to this script'
            iconv -f UTF-8 -t UTF-8 <gcp-hosts.txt >/dev/null 2>&1 ||
                fail 'gcp-hosts.txt is not UTF-8: save it as UTF-8'
            LC_ALL=C tr -d '\357\273\277' <gcp-hosts.txt | LC_ALL=C tr '\r\t' '\n ' |
                LC_ALL=C sed 's/#.*//' >"$staging/lines"
            : >"$staging/hosts"
            format="^(node|worker) [a-z0-9-]+ [0-9]+(\.[0-9]+){3} $region-[a-z0-9]+\$"
            while read -r role name address zone || [ -n "$role" ]; do
                case $role in '' | zones) continue ;; esac
                line="$role $name $address $zone"
                fix="write node or worker, then NAME ADDRESS ZONE, with a zone of $region"
                printf '%s\n' "$line" | grep -Eq "$format" ||
                    fail "gcp-hosts.txt: \"$line\" is not a valid host: $fix"
                if [ ! -d "$name" ]; then
                    echo "gcp.sh: skipping $name, because its directory does not exist" >&2
                elif grep -Fq -e "node $name " -e "worker $name " -e " $address " "$staging/hosts"
                then
                    fail "gcp-hosts.txt: \"$line\" repeats a name or address: use each only once"
                else
                    printf '%s\n' "$line" >>"$staging/hosts"
                fi
            done <"$staging/lines"
            grep -q '^node ' "$staging/hosts" ||
                fail 'gcp-hosts.txt lists no node that has a directory: restore the list'
        }

        # The package depends on the library versions of the host that built it.
        choose_image() {
            [ -z "$image_family" ] || return 0
            control=$(dpkg-deb --field "$staging/millrace.deb" 2>/dev/null ||
                ar p "$staging/millrace.deb" control.tar.xz 2>/dev/null |
                tar -xOJf - ./control 2>/dev/null) || control=
            fix='set IMAGE_FAMILY and IMAGE_PROJECT to an image of the system that built it'
            [ -n "$control" ] || fail "cannot read the package with dpkg-deb or ar: $fix"
            architecture=$(echo "$control" | sed -n 's/^Architecture: *//p')
            [ "$architecture" = amd64 ] ||
                fail "the package is for $architecture: $fix, and set MACHINE_TYPE" 64
            libc=$(echo "$control" | sed -n 's/^Depends:.* libc6 (>= 2\.\([0-9]*\).*/\1/p')
            gcc=$(echo "$control" | sed -n 's/^Depends:.* libstdc++6 (>= \([0-9]*\).*/\1/p')
            # Debian 12 has glibc 2.36 and GCC 12. Debian 13 has 2.41, 14, and the t64 packages.
            if [ "${libc:-0}" -gt 41 ] || [ "${gcc:-0}" -gt 14 ]; then
                fail "the package needs newer libraries than Debian 13 has: $fix" 64
            elif [ "${libc:-0}" -gt 36 ] || [ "${gcc:-0}" -gt 12 ] ||
                echo "$control" | grep -q '^Depends:.*t64'; then
                image_family=debian-13
            else
                image_family=debian-12
            fi
        }


        """#

    /// Google checks a quota only for each new resource, when the earlier ones are already billed.
    private static let quotas = #"""
        count_missing() {
            if ! exists instances describe "$prefix-$name" --zone="$zone"; then
                new_vms=$((new_vms + 1))
                new_zone=$zone
            fi
            [ "$role" != node ] || exists disks describe "$prefix-$name-data" --zone="$zone" ||
                new_disks=$((new_disks + 1))
        }

        # An account that may not read the quotas is not stopped.
        list_quotas() {
            compute "$@" --flatten=quotas \
                --format='value(quotas.metric,quotas.limit,quotas.usage)' 2>/dev/null || true
        }

        # The arguments are the quota, the amount, and how to need less.
        need() {
            awk -v quota="$1" -v amount="$2" -v fix="$3" '
                $1 == quota && amount > 0 && $2 >= 0 && amount > $2 - $3 {
                    printf "  %s: %d needed, %d free; %s\n", quota, amount, $2 - $3, fix
                }' "$staging/quotas" >>"$staging/shortages"
        }

        need_cpus() {
            cpus=$(compute machine-types describe "$machine_type" --zone="$new_zone" \
                --format='value(guestCpus)' 2>/dev/null) || return 0
            case $machine_type in
            e2-* | n1-* | f1-* | g1-* | custom-*) quota=CPUS ;;
            *) quota=$(echo "${machine_type%%-*}_CPUS" | tr '[:lower:]' '[:upper:]') ;;
            esac
            for quota in "$quota" CPUS_ALL_REGIONS; do
                need "$quota" $((new_vms * cpus)) 'set a smaller MACHINE_TYPE, as e2-standard-2'
            done
        }

        need_disks() {
            gigabytes=$(echo "$disk_size" | awk '{ printf "%d", $0 * (/[Tt]/ ? 1024 : 1) }')
            case $disk_type in
            pd-balanced | pd-ssd) quota=SSD_TOTAL_GB ;;
            pd-standard) quota=DISKS_TOTAL_GB ;;
            *) return 0 ;;
            esac
            need "$quota" $((new_disks * gigabytes)) 'set a smaller DISK_SIZE, as 80GB'
        }

        check_quotas() {
            new_vms=0
            new_disks=0
            each count_missing
            [ $((new_vms + new_disks)) -gt 0 ] || return 0

            list_quotas regions describe "$region" >"$staging/quotas"
            list_quotas project-info describe | grep ALL_REGIONS >>"$staging/quotas" || true
            need_disks
            [ "$new_vms" = 0 ] || need_cpus
            [ "$no_address" = true ] || exists routers describe "$prefix" --region="$region" ||
                need IN_USE_ADDRESSES "$new_vms" 'pass --no-address'
            [ -s "$staging/shortages" ] || return 0

            echo "gcp.sh: the project's quotas in $region are too low:" >&2
            cat "$staging/shortages" >&2
            fail 'nothing was created: make those changes, or request higher quotas'
        }


        """#

    private static let resources = #"""
        firewall() {
            rule=$prefix-$1
            shift
            exists firewall-rules describe "$rule" ||
                compute firewall-rules create "$rule" --network="$prefix" "$@"
        }

        # A network of its own has no default rules: only these ports are open.
        create_network() {
            exists networks describe "$prefix" ||
                compute networks create "$prefix" --subnet-mode=custom
            exists networks subnets describe "$prefix" --region="$region" ||
                compute networks subnets create "$prefix" --region="$region" \
                    --network="$prefix" --range="$subnet"
            firewall nodes --allow="$node_ports" \
                --source-tags="$prefix-node" --target-tags="$prefix-node"
            firewall clients --allow="$client_ports" \
                --source-ranges="$subnet" --target-tags="$prefix-node"
            firewall metrics --allow=tcp:9644,tcp:9645 \
                --source-ranges="$subnet" --target-tags="$prefix-node,$prefix-worker"
            firewall workers --allow=tcp:9647 \
                --source-tags="$prefix-worker" --target-tags="$prefix-worker"
            firewall web --allow=tcp:8081,tcp:9646 \
                --source-ranges="$subnet" --target-tags="$prefix-node"
            # Identity-Aware Proxy connects from this range.
            firewall ssh --allow=tcp:22 \
                --source-ranges=35.235.240.0/20 --target-tags="$prefix-node,$prefix-worker"
        }

        # A cluster that has a router keeps creating VMs without external addresses.
        create_nat() {
            if exists routers describe "$prefix" --region="$region"; then
                no_address=true
            elif [ "$no_address" = true ]; then
                compute routers create "$prefix" --region="$region" --network="$prefix"
            else
                return 0
            fi
            exists routers nats describe "$prefix" --region="$region" --router="$prefix" ||
                compute routers nats create "$prefix" --region="$region" --router="$prefix" \
                    --auto-allocate-nat-external-ips --nat-all-subnet-ip-ranges
        }

        create_vm() {
            vm=$prefix-$name
            exists addresses describe "$vm" --region="$region" ||
                compute addresses create "$vm" --region="$region" \
                    --subnet="$prefix" --addresses="$address"
            set --
            if [ "$role" = node ]; then
                exists disks describe "$vm-data" --zone="$zone" ||
                    compute disks create "$vm-data" --zone="$zone" \
                        --size="$disk_size" --type="$disk_type"
                set -- --disk="name=$vm-data,device-name=millrace-data,auto-delete=no"
            fi
            [ "$no_address" = false ] || set -- "$@" --no-address
            if has_account; then
                set -- "$@" --service-account="$(account "$role")" --scopes=storage-rw
            else
                set -- "$@" --no-service-account --no-scopes
            fi
            exists instances describe "$vm" --zone="$zone" ||
                compute instances create "$vm" --zone="$zone" --machine-type="$machine_type" \
                    --image-family="$image_family" --image-project="$image_project" \
                    --subnet="$prefix" --private-network-ip="$address" --tags="$prefix-$role" \
                    --boot-disk-size=50GB "$@"
        }


        """#

    /// The service accounts and the bucket of tiered storage. Jobs must not reach that bucket, so
    /// nodes and workers have different accounts.
    private static let storage = #"""
        cloud() { gcloud "$@" --project="$project" --quiet </dev/null; }
        account() { echo "$prefix-$1@$project.iam.gserviceaccount.com"; }
        has_account() {
            [ "$service_accounts" = true ] && { [ "$role" = worker ] || [ -n "$bucket" ]; }
        }

        # A new account takes a while to become visible.
        retry() {
            tries=0
            until "$@" >/dev/null; do
                tries=$((tries + 1))
                [ "$tries" -lt 12 ] || return 1
                sleep 5
            done
        }

        create_account() {
            has_account || return 0
            email=$(account "$role")
            if ! cloud iam service-accounts describe "$email" >/dev/null 2>&1; then
                cloud iam service-accounts create "$prefix-$role" ||
                    fail "cannot create $email: ask for the role roles/iam.serviceAccountAdmin"
                retry cloud iam service-accounts describe "$email" ||
                    fail "$email is not visible yet: run this script again"
            fi
            file=$name/server.properties
            [ "$role" = node ] || file=$name/worker.properties
            grep -q '^[[:space:]]*millrace.gcp.service.account' "$file" ||
                printf '\nmillrace.gcp.service.account=true\n' >>"$file"
        }

        create_bucket() {
            [ -n "$bucket" ] || return 0
            cloud storage buckets describe "gs://$bucket" >/dev/null 2>&1 ||
                cloud storage buckets create "gs://$bucket" --location="$region" \
                    --uniform-bucket-level-access --public-access-prevention
            retry cloud storage buckets add-iam-policy-binding "gs://$bucket" \
                --member="serviceAccount:$(account node)" --role=roles/storage.objectAdmin ||
                fail "cannot give $(account node) access to gs://$bucket"
        }


        """#

    private static let installation = #"""
        # cluster deploy calls this program instead of ssh, with an address and a command.
        write_ssh() {
            export GCP_HOSTS="$staging/hosts" GCP_PREFIX="$prefix" GCP_PROJECT="$project"
            cat >"$staging/ssh" <<'END'
        #!/bin/sh
        while read -r _ name address zone <&3; do
            [ "$address" != "$1" ] ||
                exec gcloud compute ssh "$GCP_PREFIX-$name" --zone="$zone" --tunnel-through-iap \
                    --project="$GCP_PROJECT" --quiet --command="$2"
        done 3<"$GCP_HOSTS"
        echo "$1 is not in gcp-hosts.txt" >&2
        exit 255
        END
            chmod +x "$staging/ssh"
        }

        # Waits until a VM has booted, and mounts the disk of a node.
        prepare() {
            echo "Preparing $name."
            tries=0
            until "$staging/ssh" "$address" true </dev/null; do
                tries=$((tries + 1))
                [ "$tries" -lt 30 ] || fail "cannot connect to $prefix-$name with SSH"
                sleep 5
            done
            [ "$role" != node ] ||
                "$staging/ssh" "$address" 'sudo sh -s /dev/disk/by-id/google-millrace-data' \
                    <gcp-host.sh
        }

        read_hosts
        choose_image
        check_quotas
        each create_account
        create_bucket
        create_network
        create_nat
        each create_vm
        write_ssh
        each prepare
        millrace cluster deploy "$PWD" --package "$staging/millrace.deb" --ssh "$staging/ssh"
        echo "The names of the cluster's resources start with $prefix."

        """#

    private static func hostScript(dataDirectory: String) -> String {
        #"""
        #!/bin/sh
        # gcp.sh runs this as root on each node's VM. It mounts the given data disk.
        set -eu
        # shellcheck disable=SC2016 # the path is literal
        data='\#(dataDirectory)'
        disk=$1
        [ -e "$disk" ] || { echo "The data disk $disk is not attached." >&2; exit 1; }
        # blkid exits with 2 if it finds no file system or partition table.
        status=0
        blkid -p "$disk" >/dev/null || status=$?
        [ "$status" != 2 ] || mkfs.ext4 -q -m 0 "$disk" </dev/null
        mkdir -p "$data"
        # The node's unit requires this mount, so it never formats the boot disk instead.
        grep -qs "^$disk " /etc/fstab ||
            printf '%s %s ext4 defaults,noatime,nofail 0 2\n' \
                "$disk" "$(printf %s "$data" | sed 's/ /\\040/g')" >>/etc/fstab
        systemctl daemon-reload
        mountpoint -q "$data" || mount "$data"

        """#
    }
}
