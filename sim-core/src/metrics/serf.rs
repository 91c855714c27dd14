//! The metrics of Serf. [`Metric`](super::Metric) describes the columns.

metrics! {
    /// The trends and gauges of Serf.
    SERF;

    [Serf]
    EVENT_T50 "event.t50" { Trend Nanoseconds EventDelivery Lower [] [EVENTS] None Outcome
        "event delivery to 50%" "time until a user event reaches 50% of nodes" }
    EVENT_T90 "event.t90" { Trend Nanoseconds EventDelivery Lower [] [EVENTS] None Outcome
        "event delivery to 90%" "time until a user event reaches 90% of nodes" }
    EVENT_T99 "event.t99" { Trend Nanoseconds EventDelivery Lower [Median] [EVENTS] None Outcome
        "event delivery to 99%" "time until a user event reaches 99% of nodes" }
    EVENT_T999 "event.t999" { Trend Nanoseconds EventDelivery Lower [] [EVENTS] None Outcome
        "event delivery to 99.9%" "time until a user event reaches 99.9% of nodes" }
    EVENT_T100 "event.t100" { Trend Nanoseconds EventDelivery Lower [Median] [EVENTS] None
        Symptom(Unlisted "User event" "incomplete user event" "never reached all nodes")
        "event delivery to all nodes" "time until a user event reaches all nodes" }
    QUERY_T50 "query.t50" { Trend Nanoseconds QueryDelivery Lower [] [QUERIES] None Diagnostic
        "query delivery to 50%" "time until a query reaches 50% of nodes" }
    QUERY_T90 "query.t90" { Trend Nanoseconds QueryDelivery Lower [] [QUERIES] None Diagnostic
        "query delivery to 90%" "time until a query reaches 90% of nodes" }
    QUERY_T99 "query.t99" { Trend Nanoseconds QueryDelivery Lower [Median] [QUERIES] None Outcome
        "query delivery to 99%" "time until a query reaches 99% of nodes" }
    QUERY_T999 "query.t999" { Trend Nanoseconds QueryDelivery Lower [] [QUERIES] None Diagnostic
        "query delivery to 99.9%" "time until a query reaches 99.9% of nodes" }
    QUERY_T100 "query.t100" { Trend Nanoseconds QueryDelivery Lower [Median] [QUERIES] None
        Symptom(Unlisted "Query" "incomplete query" "never reached all nodes")
        "query delivery to all nodes" "time until a query reaches all nodes" }
    QUERY_ACK_TIME "query.ack.time" { Trend Nanoseconds QueryReplies Lower [P99] [ACKS] None Outcome
        "query ack time" "time from sending a query until an ack arrives within the timeout" }
    QUERY_RESPONSE_TIME "query.response.time" {
        Trend Nanoseconds QueryReplies Lower [] [RESPONSES] None Outcome
        "query response time"
        "time from sending a query until a response arrives within the timeout" }
    RECONNECT_TIME "reconnect.time" { Trend Nanoseconds Recovery Lower [Median] [] None Outcome
        "reconnect time"
        "time from a failed member becoming reachable until the first Serf node sees it as alive" }
    QUEUE_INTENT_DEPTH "queue.intent.depth" { Gauge Count Queues Lower [] [] None Diagnostic
        "intent queue depth" "Serf intent queue length per node, averaged over time" }
    QUEUE_INTENT_DEPTH_MAX "queue.intent.depth.max" { Gauge Count Queues Lower [] [] None Diagnostic
        "highest intent queue depth" "peak Serf intent queue length per node" }
    QUEUE_EVENT_DEPTH "queue.event.depth" { Gauge Count Queues Lower [] [] None Diagnostic
        "event queue depth" "Serf event queue length per node, averaged over time" }
    QUEUE_EVENT_DEPTH_MAX "queue.event.depth.max" { Gauge Count Queues Lower [] [] None Diagnostic
        "highest event queue depth" "peak Serf event queue length per node" }
    QUEUE_QUERY_DEPTH "queue.query.depth" { Gauge Count Queues Lower [] [] None Diagnostic
        "query queue depth" "Serf query queue length per node, averaged over time" }
    QUEUE_QUERY_DEPTH_MAX "queue.query.depth.max" { Gauge Count Queues Lower [] [] None Diagnostic
        "highest query queue depth" "peak Serf query queue length per node" }
    CLOCK_MEMBER_SKEW "clock.member.skew" { Gauge Count Clocks Lower [] [] None Diagnostic
        "member clock skew"
        "difference between the highest and lowest member Lamport clock among running nodes" }
    CLOCK_EVENT_SKEW "clock.event.skew" { Gauge Count Clocks Lower [] [] None Diagnostic
        "event clock skew"
        "difference between the highest and lowest event Lamport clock among running nodes" }
    CLOCK_QUERY_SKEW "clock.query.skew" { Gauge Count Clocks Lower [] [] None Diagnostic
        "query clock skew"
        "difference between the highest and lowest query Lamport clock among running nodes" }
    COORDINATE_ERROR "coordinate.error" { Gauge Share Coordinates Lower [] [] None Diagnostic
        "coordinate error"
        "relative error of the estimated round-trip time per node pair at the end of the run" }
}

counters! {
    /// The counters of Serf.
    SerfCounts;

    [Serf]
    event_missed: EVENT_MISSED "event.missed" {
        Counter(PerNodeHour) Count MissedEvents Lower [Rate] [EVENTS] None
        Symptom(PerObserver "Missed events" "missed event"
            "a node did not receive an event in time")
        "missed events" "times that a running, reachable node never received a user event" }
    event_pushpull: EVENT_PUSHPULL "event.pushpull" {
        Counter(PerNodeHour) Count EventDelivery Lower [] [EVENTS] None Diagnostic
        "events delivered by push/pull"
        "times that a node first received a user event through push/pull sync" }
    query_missed: QUERY_MISSED "query.missed" {
        Counter(PerNodeHour) Count MissedQueries Lower [Rate] [QUERIES] None
        Symptom(PerObserver "Missed queries" "missed query"
            "a node did not receive a query in time")
        "missed queries" "times that a running, reachable node never received a query" }
    query_acks: QUERY_ACKS "query.acks" {
        Counter(PerNodeHour) Count QueryReplies Higher [Rate] [ACKS] None Outcome
        "on-time query acks" "query acks received within the timeout" }
    query_acks_late: QUERY_ACKS_LATE "query.acks.late" {
        Counter(PerNodeHour) Count QueryReplies Lower [Rate] [ACKS] None
        Symptom(Unlisted "Query acks" "late or missing ack" "arrived after the timeout")
        "late query acks" "query acks received after the timeout" }
    query_acks_missing: QUERY_ACKS_MISSING "query.acks.missing" {
        Counter(PerNodeHour) Count QueryReplies Lower [Rate] [ACKS] None
        Symptom(Unlisted "Query acks" "late or missing ack" "never arrived")
        "missing query acks" "expected query acks that never arrived" }
    query_responses: QUERY_RESPONSES "query.responses" {
        Counter(PerNodeHour) Count QueryReplies Higher [Rate] [QUERIES] None Outcome
        "on-time query responses" "query responses received within the timeout" }
    query_responses_late: QUERY_RESPONSES_LATE "query.responses.late" {
        Counter(PerNodeHour) Count QueryReplies Lower [Rate] [RESPONSES] None
        Symptom(Unlisted "Query responses" "late or missing response" "arrived after the timeout")
        "late query responses" "query responses received after the timeout" }
    query_responses_missing: QUERY_RESPONSES_MISSING "query.responses.missing" {
        Counter(PerNodeHour) Count QueryReplies Lower [Rate] [RESPONSES] None
        Symptom(Unlisted "Query responses" "late or missing response" "never arrived")
        "missing query responses" "query responses that were sent but never arrived" }
    query_duplicates: QUERY_DUPLICATES "query.duplicates" {
        Counter(PerNodeHour) Count QueryReplies Lower [] [ACKS RESPONSES] None Diagnostic
        "duplicate query replies" "duplicate query acks and responses received" }
    member_flap: MEMBER_FLAP "member.flap" {
        Counter(PerNodeHour) Count Flapping Lower [Rate] [] None Diagnostic
        "member flaps"
        "member failures after which at least one node saw the member rejoin within the flap timeout" }
    stuck_leaving: STUCK_LEAVING "stuck_leaving" {
        Counter(Total) Count StuckLeaves Lower [Count] [] Some(LeaveIntent)
        Symptom(PerIncident "Stuck leaving" "stuck leave"
            "a running node was still marked leaving at the end")
        "stuck leaves" "running members wrongly listed as leaving at the end of the run" }
    queue_pruned: QUEUE_PRUNED "queue.pruned" {
        Counter(PerNodeHour) Count DroppedMessages Lower [Rate] [] None
        Symptom(Unlisted "Pruned messages" "pruned Serf message" "a Serf queue exceeded its limit")
        "pruned Serf messages" "Serf messages pruned because a queue exceeded its limit" }
    keys_failed: KEYS_FAILED "keys.failed" {
        Counter(Total) Count Keys Lower [Count] [] Some(KeyOperation)
        Problem(Unlisted "Failed key change" "failed key operation"
            "a key operation failed on at least one node")
        "failed key operations"
        "key operations that had not succeeded on all members by the end of the run" }
    serf_member_join: SERF_MEMBER_JOIN "serf.member.join" {
        Counter(PerNodeHour) Count Activity Lower [] [] None Diagnostic
        "member-join events" "member-join events on all Serf nodes" }
    serf_member_left: SERF_MEMBER_LEFT "serf.member.left" {
        Counter(PerNodeHour) Count Activity Lower [] [] None Diagnostic
        "member-leave events" "member-leave events on all Serf nodes, excluding forced leaves" }
    serf_member_failed: SERF_MEMBER_FAILED "serf.member.failed" {
        Counter(PerNodeHour) Count Activity Lower [] [] None Diagnostic
        "member-failed events" "member-failed events on all Serf nodes" }
    serf_member_update: SERF_MEMBER_UPDATE "serf.member.update" {
        Counter(PerNodeHour) Count Activity Lower [] [] None Diagnostic
        "member-update events" "member-update events on all Serf nodes" }
    serf_member_reap: SERF_MEMBER_REAP "serf.member.reap" {
        Counter(PerNodeHour) Count Activity Lower [] [] None Diagnostic
        "member-reap events" "member-reap events on all Serf nodes" }
    serf_member_flap: SERF_MEMBER_FLAP "serf.member.flap" {
        Counter(PerNodeHour) Count Activity Lower [] [] None Diagnostic
        "observed flaps"
        "times that a Serf node saw a failed member rejoin within the flap timeout" }
    serf_events: SERF_EVENTS "serf.events" {
        Counter(PerNodeHour) Count Activity Lower [] [] None Diagnostic
        "received user events" "user events received on all Serf nodes, excluding duplicates" }
    serf_queries: SERF_QUERIES "serf.queries" {
        Counter(PerNodeHour) Count Activity Lower [] [] None Diagnostic
        "received queries" "queries received on all Serf nodes, excluding duplicates" }
    serf_query_acks: SERF_QUERY_ACKS "serf.query_acks" {
        Counter(PerNodeHour) Count Activity Higher [] [] None Diagnostic
        "received acks"
        "unique acks received within the timeout, including those of internal queries" }
    serf_query_responses: SERF_QUERY_RESPONSES "serf.query_responses" {
        Counter(PerNodeHour) Count Activity Higher [] [] None Diagnostic
        "received responses"
        "unique responses received within the timeout, including those of internal queries" }
    serf_query_duplicate_acks: SERF_QUERY_DUPLICATE_ACKS "serf.query_duplicate_acks" {
        Counter(PerNodeHour) Count Activity Lower [] [] None Diagnostic
        "duplicate acks" "duplicate acks, including those of internal queries" }
    serf_query_duplicate_responses: SERF_QUERY_DUPLICATE_RESPONSES "serf.query_duplicate_responses" {
        Counter(PerNodeHour) Count Activity Lower [] [] None Diagnostic
        "duplicate responses" "duplicate responses, including those of internal queries" }
    serf_handler_member: SERF_HANDLER_MEMBER "serf.handler.member" {
        Counter(PerNodeHour) Count Activity Lower [] [] None Diagnostic
        "handled member events" "members in the member events passed to event handlers" }
    serf_handler_user: SERF_HANDLER_USER "serf.handler.user" {
        Counter(PerNodeHour) Count Activity Lower [] [] None Diagnostic
        "handled user events" "user events passed to event handlers" }
    serf_handler_query: SERF_HANDLER_QUERY "serf.handler.query" {
        Counter(PerNodeHour) Count Activity Lower [] [] None Diagnostic
        "handled queries" "queries passed to event handlers" }
}
