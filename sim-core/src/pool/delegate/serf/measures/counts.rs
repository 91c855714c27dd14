//! Serf's counter metrics.

crate::metric_table::counters! {
    /// The counters of a run with Serf.
    SerfCounts;
    event_missed: "event.missed" Count
        "times that a running, reachable node never received a user event"
    event_pushpull: "event.pushpull" Count
        "times that a node first received a user event through push/pull sync"
    query_missed: "query.missed" Count "times that a running, reachable node never received a query"
    query_acks: "query.acks" Count "query acks received within the timeout"
    query_acks_late: "query.acks.late" Count "query acks received after the timeout"
    query_acks_missing: "query.acks.missing" Count "expected query acks that never arrived"
    query_responses: "query.responses" Count "query responses received within the timeout"
    query_responses_late: "query.responses.late" Count "query responses received after the timeout"
    query_responses_missing: "query.responses.missing" Count
        "query responses that were sent but never arrived"
    query_duplicates: "query.duplicates" Count "duplicate query acks and responses received"
    member_flap: "member.flap" Count
        "member failures after which at least one node saw the member rejoin within the flap timeout"
    stuck_leaving: "stuck_leaving" Count
        "running members wrongly listed as leaving at the end of the run"
    queue_pruned: "queue.pruned" Count "Serf messages pruned because a queue exceeded its limit"
    keys_failed: "keys.failed" Count
        "key operations that had not succeeded on all members by the end of the run"
    serf_member_join: "serf.member.join" Count "member-join events on all Serf nodes"
    serf_member_left: "serf.member.left" Count
        "member-leave events on all Serf nodes, excluding forced leaves"
    serf_member_failed: "serf.member.failed" Count "member-failed events on all Serf nodes"
    serf_member_update: "serf.member.update" Count "member-update events on all Serf nodes"
    serf_member_reap: "serf.member.reap" Count "member-reap events on all Serf nodes"
    serf_member_flap: "serf.member.flap" Count
        "times that a Serf node saw a failed member rejoin within the flap timeout"
    serf_events: "serf.events" Count "user events received on all Serf nodes, excluding duplicates"
    serf_queries: "serf.queries" Count "queries received on all Serf nodes, excluding duplicates"
    serf_query_acks: "serf.query_acks" Count
        "unique acks received within the timeout, including those of internal queries"
    serf_query_responses: "serf.query_responses" Count
        "unique responses received within the timeout, including those of internal queries"
    serf_query_duplicate_acks: "serf.query_duplicate_acks" Count
        "duplicate acks, including those of internal queries"
    serf_query_duplicate_responses: "serf.query_duplicate_responses" Count
        "duplicate responses, including those of internal queries"
    serf_handler_member: "serf.handler.member" Count
        "members in the member events passed to event handlers"
    serf_handler_user: "serf.handler.user" Count "user events passed to event handlers"
    serf_handler_query: "serf.handler.query" Count "queries passed to event handlers"
}
