#!/bin/bash
# Imports a real Consul cluster that drops a known fraction of its gossip packets, and checks the result.
#
#   [LOSS=2%] [SECONDS_PER_RUN=180] [KEEP=1] tests/import/real.sh WAVETANK_BINARY [OUTPUT_DIRECTORY]
#
# Without LOSS, the script runs 0%, 2% and 10%. KEEP=1 keeps the first cluster running until you interrupt it.
# Each cluster has its own network, mount and PID namespaces, so its firewall rules, data and processes
# disappear with it.
set -euo pipefail
program=$(realpath "${1:?expected the path to the wavetank binary}")
runs=$(realpath -m "${2:-runs/real-import}")
seconds=${SECONDS_PER_RUN:-180}
server=http://127.0.0.11:8500
expected='{
    "product": "consul", "nodes": 10, "servers": 3, "datacenters": ["east"],
    "zones": {"a": 4, "b": 3, "c": 3}, "services": {"web": 4},
    "settings": {"gossip_interval": "100ms", "suspicion_mult": "6", "raft_multiplier": "2", "encryption": "v1"}
}'

die() {
    echo "real-import: $*" >&2
    exit 2
}

row() { printf '%5s  %7s  %8s  %-16s  %s\n' "$@"; }

# Waits up to a minute until the JSON at a URL satisfies a jq condition.
await() {
    for _ in $(seq 120); do
        [ "$(curl -sf --max-time 5 "$1" | jq "$2")" = true ] && return
        sleep 0.5
    done
    die "timed out waiting for $1; see the logs in $out"
}

# Starts agent number $1 at 127.0.0.(10 + $1). Agents 1 to 3 are servers, and 4 to 7 run the service.
start_agent() {
    local address=127.0.0.$((10 + $1)) zones=(c a b) role=
    if (($1 <= 3)); then
        role='server = true, bootstrap_expect = 3'
    elif (($1 <= 7)); then
        role="service { name = \"web\", check { tcp = \"$address:8500\", interval = \"5s\" } }"
    fi
    consul agent -node "node-$1" -datacenter east -data-dir "data/$1" -bind "$address" -client "$address" \
        -retry-join 127.0.0.11 -encrypt "$key" -node-meta "zone:${zones[$1 % 3]}" -hcl "
            gossip_lan { gossip_interval = \"100ms\", suspicion_mult = 6 }
            performance { raft_multiplier = 2 }
            telemetry { prometheus_retention_time = \"1h\" }
            disable_update_check = true
            $role" >"log/node-$1.log" 2>&1 &
}

start_cluster() {
    ip link set lo up
    start_agent 1
    await $server/v1/agent/members 'length == 1'
    for i in {2..10}; do start_agent "$i"; done
    await $server/v1/catalog/nodes 'map(select(.Meta.zone)) | length == 10'
    await "$server/v1/health/service/web?passing" 'length == 4'
    # Drop packets on input. A drop on output would report an error to the sender.
    nft -f - <<RULES
table ip gossip {
    chain input {
        type filter hook input priority 0
        udp dport { 8301, 8302 } counter numgen random mod 100 lt $loss counter drop
    }
}
RULES
    cat >data/prometheus.yml <<CONFIG
scrape_configs:
  - job_name: consul
    scrape_interval: 5s
    metrics_path: /v1/agent/metrics
    params: {format: [prometheus]}
    static_configs: [{targets: [$(seq -s , -f '"127.0.0.%g:8500"' 11 20)]}]
CONFIG
    prometheus --config.file data/prometheus.yml --storage.tsdb.path data/prometheus \
        --web.listen-address 127.0.0.1:9090 >log/prometheus.log 2>&1 &
    await 'http://127.0.0.1:9090/api/v1/query?query=sum(up)' '.data.result[0].value[1] == "10"'
}

# Imports the cluster and prints one line for each check that fails.
import_cluster() {
    "$program" import $server --prometheus http://127.0.0.1:9090 -o prod.yaml --format json \
        >import.json 2>import.log || echo "wavetank import exited with code $?"
    "$program" check prod.yaml >check.log 2>&1 || echo "wavetank check rejected prod.yaml"
    if grep -qsF -- "$key" import.json import.log check.log prod.yaml; then
        echo "the output contains the gossip key"
    fi
    jq -rn --argjson expected "$expected" --argjson loss "$loss" '
        input | del(.settings.retry_join) | . as $actual
        | ($expected | to_entries[] | select(.value != $actual[.key])
            | "\(.key): expected \(.value), got \($actual[.key])"),
          (.estimates.loss | select(.low != null and .low <= $loss / 100 and $loss / 100 <= .high | not)
            | "the true loss is not inside the interval")' import.json 2>/dev/null ||
        echo "import.json is not a cluster description"
}

run() {
    local problems dropped estimate interval pid
    local percent='def percent: if . then "\(. * 10000 | round / 100)%" else "-" end;'
    out=$runs/loss-$loss
    rm -rf "$out"
    mkdir -p "$out"/{data,log}
    cd "$out"
    mount -t tmpfs tmpfs data
    unset "${!CONSUL_@}" {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY
    key=$(consul keygen)
    start_cluster
    sleep "$seconds"
    problems=$(import_cluster)
    dropped=$(nft -j list table ip gossip | jq -r "$percent [.. | .packets? // empty] | .[1] / .[0] | percent")
    read -r estimate interval < <(jq -r "$percent"'
        .estimates.loss | "\(.value | percent) \(.low | percent) to \(.high | percent)"' import.json 2>/dev/null) || true
    row "$loss%" "$dropped" "${estimate:--}" "${interval:--}" "$([ -z "$problems" ] && echo PASS || echo FAIL)"
    [ -z "$problems" ] || sed 's/^/       /' <<<"$problems"
    if [ "${KEEP:-}" = 1 ]; then
        # Unlike $$, /proc has the PID that is valid outside the namespace.
        read -r pid _ </proc/self/stat
        echo "Consul is at $server, and Prometheus at http://127.0.0.1:9090."
        echo "Press Ctrl-C to stop them. To enter their namespace, run:"
        echo "  nsenter --target $pid --user --net --preserve-credentials"
        wait
    fi
    [ -z "$problems" ]
}

# The loop below runs this script again in the new namespaces.
if [ -n "${REAL_IMPORT_LOSS:-}" ]; then
    loss=$REAL_IMPORT_LOSS
    run
    exit
fi

for tool in consul prometheus nft ip jq curl unshare; do
    command -v $tool >/dev/null || die "$tool is not on the PATH; see CONTRIBUTING.md"
done
[[ ${LOSS:-0} =~ ^[1-9]?[0-9]%?$ ]] || die "LOSS must be a whole percentage below 100, such as 2%"
[[ $seconds =~ ^[0-9]+$ ]] || die "SECONDS_PER_RUN must be a whole number, such as 180"

trap '{ jobs -p | xargs -r kill -KILL; wait; } 2>/dev/null' EXIT
trap 'exit 130' INT TERM HUP
status=0
echo "Importing 10 Consul agents after ${seconds}s at each loss rate."
row Loss Dropped Estimate Interval Result
for loss in ${LOSS:-0 2 10}; do
    REAL_IMPORT_LOSS=${loss%\%} unshare --map-root-user --net --mount --pid --kill-child "$0" "$program" "$runs" &
    wait $! || status=1
done
echo "Scenarios and logs: $runs"
exit $status
