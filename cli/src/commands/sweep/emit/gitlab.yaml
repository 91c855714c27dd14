# Runs a sweep in @{shards} shards and merges the results. GitLab sets CI_NODE_INDEX and CI_NODE_TOTAL.
@{name}-shard:
  parallel: @{shards}
  script:
    - "command -v wavetank || { echo 'wavetank not found; install it in this job' >&2; exit 1; }"
    - "@{command} --out @{out}/shard-$CI_NODE_INDEX"
  artifacts:
    paths: ["@{folder}/shard-$CI_NODE_INDEX"]
    expire_in: 1 week
@{name}-merge:
  needs: [@{name}-shard]
  script:
    - "command -v wavetank || { echo 'wavetank not found; install it in this job' >&2; exit 1; }"
    - "wavetank merge @{out}/shard-* --out @{out}/merged"
  artifacts:
    paths: ["@{folder}/merged"]
