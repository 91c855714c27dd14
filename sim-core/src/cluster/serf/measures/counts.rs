//! The counters of Serf.

crate::metric_table::counters! {
    /// The counters of a run with Serf.
    SerfCounts;
    event_missed: "event.missed" Count "live, reachable members that never heard a user event"
    event_pushpull: "event.pushpull" Count "first hearings of a user event that came by push/pull"
    query_missed: "query.missed" Count "live, reachable members that never heard a query"
    query_acks: "query.acks" Count "acks that reached the asker in time"
    query_acks_late: "query.acks.late" Count
        "acks that reached the asker only after the query's time"
    query_acks_missing: "query.acks.missing" Count "expected acks that never reached the asker"
    query_responses: "query.responses" Count "responses that reached the asker in time"
    query_responses_late: "query.responses.late" Count
        "responses that reached the asker only after the query's time"
    query_responses_missing: "query.responses.missing" Count
        "responses given that never reached the asker"
    query_duplicates: "query.duplicates" Count "acks and responses that the asker had already"
    member_flap: "member.flap" Count
        "failures of a member that some node took back within the flap time"
    stuck_leaving: "stuck_leaving" Count
        "running members held leaving at the end that have not asked to leave since they started"
    queue_pruned: "queue.pruned" Count "Serf messages dropped because a queue was beyond its limit"
    keys_failed: "keys.failed" Count
        "key operations that had not succeeded at every member by the end"
    serf_member_join: "serf.member.join" Count "member-join at a Serf node"
    serf_member_left: "serf.member.left" Count "member-leave at a Serf node, forced ones excepted"
    serf_member_failed: "serf.member.failed" Count "member-failed at a Serf node"
    serf_member_update: "serf.member.update" Count "member-update at a Serf node"
    serf_member_reap: "serf.member.reap" Count "member-reap at a Serf node"
    serf_member_flap: "serf.member.flap" Count
        "members that a Serf node took back within the flap time"
    serf_events: "serf.events" Count "user events heard for the first time by a Serf node"
    serf_queries: "serf.queries" Count "queries heard for the first time by a Serf node"
    serf_query_acks: "serf.query_acks" Count "acks in time and not a duplicate, of all queries"
    serf_query_responses: "serf.query_responses" Count
        "responses in time and not a duplicate, of all queries"
    serf_query_duplicate_acks: "serf.query_duplicate_acks" Count
        "acks of a member that had acknowledged before"
    serf_query_duplicate_responses: "serf.query_duplicate_responses" Count
        "responses of a member that had responded before"
    serf_handler_member: "serf.handler.member" Count
        "members of member events that handlers were given"
    serf_handler_user: "serf.handler.user" Count "user events that handlers were given"
    serf_handler_query: "serf.handler.query" Count "queries that handlers were given"
}
