//! The whole text of every format.

use expect_test::{Expect, expect};

use super::{
    super::{Format, RenderOptions, curves_csv, render},
    report,
};

fn check(format: Format, wanted: &Expect) {
    let options = RenderOptions {
        file: Some("a,b.yaml".into()),
        lines: vec![30, 31],
        ..RenderOptions::default()
    };
    wanted.assert_eq(&render(&report(), format, &options));
}

#[test]
fn text() {
    check(
        Format::Text,
        &expect![[r#"
            two <zones>: 64 nodes, 90 s, 3 runs

              Crash         declared dead by the first after 6.5 s, known to all after 12 s;
                            1 of 3 never known to all
              False deaths  no running member was declared dead in 6 node-hours
              Cost          1 kB/s a member

              ✓ detection.first        p(99) < 20s  6.75 s
              ✗ detection.all          max < 30s    never       a, "b" in seed 2: never
              ✓ false_positives.episodes  count == 0   0
              ✗ heal                   max < 1m     no samples
                  nothing in the timeline made one, so it cannot pass

            Why a, "b"?
              wavetank trace scenario.yaml --seed 2 --about 'a, "b"' --kinds state,suspicion
            Times are medians. All metrics: --full. Pictures: --out DIR
            ✗ 2 of 4 thresholds do not hold: detection.all, heal.
        "#]],
    );
}

#[test]
fn json() {
    check(
        Format::Json,
        &expect![[r#"
            {
              "schema": "wavetank.report/1",
              "version": "0.1.0",
              "scenario": {
                "name": "two <zones>",
                "hash": "blake3:ab12",
                "description": "One node crashes.",
                "facts": {
                  "nodes": "64"
                }
              },
              "digest": "6089862b91bf33b53f02b6f621b16ee0b5ba94198bd15b5e9eff3fa9b123efc4",
              "passed": false,
              "in_short": {
                "verdict": "2 of 4 thresholds do not hold: detection.all, heal",
                "answers": [
                  {"subject": "Crash", "tone": "bad", "sentences": ["declared dead by the first after 6.5 s, known to all after 12 s; 1 of 3 never known to all"]},
                  {"subject": "False deaths", "tone": "good", "sentences": ["no running member was declared dead in 6 node-hours", "so it happens at most once in 1.6 node-hours (95 %)"]},
                  {"subject": "Cost", "tone": "plain", "sentences": ["1 kB/s a member", "the busiest member sent 1.1 kB/s"]}
                ],
                "next": [
                  {"why": "Why a, \"b\"?", "command": "wavetank trace scenario.yaml --seed 2 --about 'a, \"b\"' --kinds state,suspicion"}
                ]
              },
              "metrics": {
                "detection.first": {
                  "kind": "trend",
                  "unit": "ns",
                  "count": 3,
                  "missing": 0,
                  "min": 6250000000,
                  "mean": 6500000000,
                  "med": 6500000000,
                  "p90": 6700000000,
                  "p95": 6725000000,
                  "p99": 6745000000,
                  "p999": 6749500000,
                  "max": 6750000000,
                  "ci95": {"med": [null, null], "mean": [5878965572, 7121034428], "p90": [6250000000, null], "p95": [6500000000, null], "p99": [6500000000, null], "p999": [6749500000, null]},
                  "notes": ["too few samples to tell p90, p95, p99, p99.9 from the maximum; p90 takes 36"]
                },
                "detection.all": {
                  "kind": "trend",
                  "unit": "ns",
                  "count": 3,
                  "missing": 1,
                  "min": 9000000000,
                  "mean": null,
                  "med": 12000000000,
                  "p90": null,
                  "p95": null,
                  "p99": null,
                  "p999": null,
                  "max": null,
                  "ci95": {"med": [null, null], "mean": [null, null], "p90": [9000000000, null], "p95": [12000000000, null], "p99": [12000000000, null], "p999": [null, null]},
                  "notes": ["1 of 3 never happened; they count as infinite", "too few samples to tell p90, p95, p99, p99.9 from the maximum; p90 takes 36"]
                },
                "false_positives.episodes": {
                  "kind": "counter",
                  "unit": "count",
                  "count": 0,
                  "exposure_node_hours": 6.0,
                  "rate_per_node_hour": 0.0,
                  "rate_ci95": [0.0, 0.6148132423523223],
                  "notes": []
                },
                "suspicions": {
                  "kind": "counter",
                  "unit": "count",
                  "count": 18,
                  "exposure_node_hours": 6.0,
                  "rate_per_node_hour": 3.0,
                  "rate_ci95": [1.777990130066588, 4.741293377921331],
                  "notes": []
                },
                "resurrections": {
                  "kind": "counter",
                  "unit": "count",
                  "count": 0,
                  "exposure_node_hours": 6.0,
                  "rate_per_node_hour": 0.0,
                  "rate_ci95": [0.0, 0.6148132423523223],
                  "notes": []
                },
                "bytes.sent": {
                  "kind": "counter",
                  "unit": "B",
                  "count": 3000006,
                  "exposure_node_hours": 6.0,
                  "rate_per_node_hour": 500001.0,
                  "rate_ci95": [499999.75793114415, 500002.24206885585],
                  "notes": []
                },
                "bandwidth.node": {
                  "kind": "gauge",
                  "unit": "B/s",
                  "mean": 1000.5,
                  "min": 900.5,
                  "max": 1100.0,
                  "mean_ci95": [999.8789655720624, 1001.1210344279376]
                }
              },
              "thresholds": [
                {
                  "metric": "detection.first",
                  "expression": "p(99) < 20s",
                  "passed": true,
                  "actual": 6745000000,
                  "note": "p99 of 3 samples is the maximum or next to it; more seeds could change the verdict: about 365 more seeds would settle it",
                  "settled": false,
                  "more_seeds": 365,
                  "by_seed": [{"seed": 1, "passed": true, "actual": 6250000000}, {"seed": 2, "passed": true, "actual": 6500000000}, {"seed": 3, "passed": true, "actual": 6750000000}]
                },
                {
                  "metric": "detection.all",
                  "expression": "max < 30s",
                  "passed": false,
                  "actual": null,
                  "note": "1 of 3 never happened; more seeds are not expected to change the verdict",
                  "settled": true,
                  "more_seeds": null,
                  "by_seed": [{"seed": 1, "passed": true, "actual": 9000000000}, {"seed": 2, "passed": false, "actual": null}, {"seed": 3, "passed": true, "actual": 12000000000}]
                },
                {
                  "metric": "false_positives.episodes",
                  "expression": "count == 0",
                  "passed": true,
                  "actual": 0,
                  "note": "more seeds could change the verdict: a count is summed over the runs and can only rise; none was seen, so the rate is at most 0.615 per node-hour (95 %)",
                  "settled": false,
                  "more_seeds": null,
                  "by_seed": [{"seed": 1, "passed": true, "actual": 0}, {"seed": 2, "passed": true, "actual": 0}, {"seed": 3, "passed": true, "actual": 0}]
                },
                {
                  "metric": "heal",
                  "expression": "max < 1m",
                  "passed": false,
                  "actual": null,
                  "note": "no samples: nothing in the timeline made one, so it cannot pass",
                  "settled": false,
                  "more_seeds": null,
                  "by_seed": []
                }
              ],
              "curves": {
                "detection": [
                  {"event": "crash-1", "subject": "a-0", "at_ns": 10000000000, "seed": 1, "of": 63, "points": [[0, 0], [6200000000, 1], [6200000000, 2], [6400000000, 63]]},
                  {"event": "crash-1", "subject": "a-0", "at_ns": 10000000000, "seed": 2, "of": 63, "points": [[0, 0], [6200000000, 1], [6200000000, 2], [6400000000, 63]]},
                  {"event": "crash-1", "subject": "a-0", "at_ns": 10000000000, "seed": 3, "of": 63, "points": [[0, 0], [6200000000, 1], [6200000000, 2], [6400000000, 63]]}
                ]
              },
              "runs": [
                {
                  "seed": 1,
                  "digest": "00000000000000000000000000000001",
                  "simulated_ns": 90000000000,
                  "effects": 1001,
                  "metrics": {"detection.first": [6250000000], "detection.all": [9000000000], "false_positives.episodes": 0, "suspicions": 3, "resurrections": 0, "bytes.sent": 1000001, "bandwidth.node": 1000.25},
                  "exposure_node_hours": 2.0,
                  "origins": {"detection.first": [{"event": "crash-1", "subject": "a-0", "observer": "", "time_ns": 10000000000}], "detection.all": [{"event": "crash-1", "subject": "a, \"b\"", "observer": "", "time_ns": 10000000000}]},
                  "levels": {"bandwidth.node": {"nodes": 4, "mean": 1000.25, "min": 900.5, "max": 1100.0}},
                  "happened": [{"event": "crash-1", "verb": "crash", "at_ns": 10000000000, "count": 1, "nodes": ["a-01"]}],
                  "troubles": [],
                  "beliefs": [{"event": "crash-1", "subject": "a-0", "at_ns": 10000000000, "observers": [["b-1", [[10000000000, "alive"], [16000000000, "dead"]]]]}]
                },
                {
                  "seed": 2,
                  "digest": "00000000000000000000000000000002",
                  "simulated_ns": 90000000000,
                  "effects": 1002,
                  "metrics": {"detection.first": [6500000000], "detection.all": [null], "false_positives.episodes": 0, "suspicions": 6, "resurrections": 0, "bytes.sent": 1000002, "bandwidth.node": 1000.5},
                  "exposure_node_hours": 2.0,
                  "origins": {"detection.first": [{"event": "crash-1", "subject": "a-0", "observer": "", "time_ns": 10000000000}], "detection.all": [{"event": "crash-1", "subject": "a, \"b\"", "observer": "", "time_ns": 10000000000}]},
                  "levels": {"bandwidth.node": {"nodes": 4, "mean": 1000.5, "min": 900.5, "max": 1100.0}},
                  "happened": [{"event": "crash-1", "verb": "crash", "at_ns": 10000000000, "count": 1, "nodes": ["a-02"]}],
                  "troubles": [{"metric": "missed", "event": "crash-1", "subject": "a-0", "from_ns": 0, "until_ns": null, "held_ns": 0, "count": 2, "observers": ["b-1", "b-2"]}],
                  "beliefs": [{"event": "crash-1", "subject": "a-0", "at_ns": 10000000000, "observers": [["b-1", [[10000000000, "alive"], [16000000000, "dead"]]]]}]
                },
                {
                  "seed": 3,
                  "digest": "00000000000000000000000000000003",
                  "simulated_ns": 90000000000,
                  "effects": 1003,
                  "metrics": {"detection.first": [6750000000], "detection.all": [12000000000], "false_positives.episodes": 0, "suspicions": 9, "resurrections": 0, "bytes.sent": 1000003, "bandwidth.node": 1000.75},
                  "exposure_node_hours": 2.0,
                  "origins": {"detection.first": [{"event": "crash-1", "subject": "a-0", "observer": "", "time_ns": 10000000000}], "detection.all": [{"event": "crash-1", "subject": "a, \"b\"", "observer": "", "time_ns": 10000000000}]},
                  "levels": {"bandwidth.node": {"nodes": 4, "mean": 1000.75, "min": 900.5, "max": 1100.0}},
                  "happened": [{"event": "crash-1", "verb": "crash", "at_ns": 10000000000, "count": 1, "nodes": ["a-03"]}],
                  "troubles": [],
                  "beliefs": [{"event": "crash-1", "subject": "a-0", "at_ns": 10000000000, "observers": [["b-1", [[10000000000, "alive"], [16000000000, "dead"]]]]}]
                }
              ]
            }
        "#]],
    );
}

#[test]
fn markdown() {
    check(
        Format::Markdown,
        &expect![[r###"
            ## ❌ two &lt;zones&gt;

            **2 of 4 thresholds do not hold: detection.all, heal.**

            nodes 64 · 3 runs

            - **Crash**: Declared dead by the first after 6.5 s, known to all after 12 s; 1 of 3 never known to all.
            - **False deaths**: No running member was declared dead in 6 node-hours. So it happens at most once in 1.6 node-hours (95 %).
            - **Cost**: 1 kB/s a member. The busiest member sent 1.1 kB/s.

            ### Thresholds

            |  | threshold | wanted | found | remarks |
            |---|---|---|--:|---|
            | ✅ | detection.first | p(99) &lt; 20s | 6.75 s |  |
            | ❌ | detection.all | max &lt; 30s | never | a, "b" in seed 2: never |
            | ✅ | false\_deaths.episodes | count == 0 | 0 |  |
            | ❌ | heal | max &lt; 1m | no samples | nothing in the timeline made one, so it cannot pass |

            ### What to do next

            Why a, "b"?

            ```sh
            wavetank trace scenario.yaml --seed 2 --about 'a, "b"' --kinds state,suspicion
            ```

            <details><summary>All that was measured</summary>

            One node crashes.

            ### Times

            | metric | n | median (95 %) | p90 | p99 | max |
            |---|--:|--:|--:|--:|--:|
            | detection.first | 3 | 6.50 s | 6.70 s | 6.75 s | 6.75 s |
            | detection.all | 3 | 12.0 s | never | never | never |

            - detection.first, detection.all: too few samples to tell p90, p95, p99, p99.9 from the maximum; p90 takes 36
            - detection.all: 1 of 3 never happened; they count as infinite

            ### Counts

            | metric | count | per node-hour (95 %) |
            |---|--:|--:|
            | false\_deaths.episodes | 0 | 0 (0..0.615) |
            | suspicions | 18 | 3 (1.78..4.74) |
            | bytes.sent | 3.00 MB | 500 (500..500) kB |

            - none of: resurrections; each at most 0.615 per node-hour, 95 %

            ### Levels

            | metric | mean (95 %) | least | greatest |
            |---|--:|--:|--:|
            | bandwidth.node | 1.00 (1.00..1.00) kB/s | 900 B/s | 1.10 kB/s |

            ### What happened

            In the run of seed 1; random times and picks differ from run to run.

            | when | entry | verb | nodes |
            |--:|---|---|---|
            | 10.0 s | crash-1 | crash | a-01 |

            </details>

            <sub>wavetank `0.1.0` · scenario `blake3:ab12` · digest `6089862b91bf33b53f02b6f621b16ee0b5ba94198bd15b5e9eff3fa9b123efc4`</sub>
        "###]],
    );
}

#[test]
fn csv() {
    check(
        Format::Csv,
        &expect![[r#"
        metric,seed,event,subject,observer,time_ns,value,unit
        detection.first,1,crash-1,a-0,,10000000000,6250000000,ns
        detection.first,2,crash-1,a-0,,10000000000,6500000000,ns
        detection.first,3,crash-1,a-0,,10000000000,6750000000,ns
        detection.all,1,crash-1,"a, ""b""",,10000000000,9000000000,ns
        detection.all,2,crash-1,"a, ""b""",,10000000000,,ns
        detection.all,3,crash-1,"a, ""b""",,10000000000,12000000000,ns
        false_positives.episodes,1,,,,90000000000,0,count
        false_positives.episodes,2,,,,90000000000,0,count
        false_positives.episodes,3,,,,90000000000,0,count
        suspicions,1,,,,90000000000,3,count
        suspicions,2,,,,90000000000,6,count
        suspicions,3,,,,90000000000,9,count
        resurrections,1,,,,90000000000,0,count
        resurrections,2,,,,90000000000,0,count
        resurrections,3,,,,90000000000,0,count
        bytes.sent,1,,,,90000000000,1000001,B
        bytes.sent,2,,,,90000000000,1000002,B
        bytes.sent,3,,,,90000000000,1000003,B
        bandwidth.node,1,,,,90000000000,1000.25,B/s
        bandwidth.node,2,,,,90000000000,1000.5,B/s
        bandwidth.node,3,,,,90000000000,1000.75,B/s
    "#]],
    );
    expect![[r#"
        curve,seed,event,subject,at_ns,time_ns,value
        detection,1,crash-1,a-0,10000000000,0,0
        detection,1,crash-1,a-0,10000000000,6200000000,1
        detection,1,crash-1,a-0,10000000000,6200000000,2
        detection,1,crash-1,a-0,10000000000,6400000000,63
        detection,2,crash-1,a-0,10000000000,0,0
        detection,2,crash-1,a-0,10000000000,6200000000,1
        detection,2,crash-1,a-0,10000000000,6200000000,2
        detection,2,crash-1,a-0,10000000000,6400000000,63
        detection,3,crash-1,a-0,10000000000,0,0
        detection,3,crash-1,a-0,10000000000,6200000000,1
        detection,3,crash-1,a-0,10000000000,6200000000,2
        detection,3,crash-1,a-0,10000000000,6400000000,63
    "#]]
    .assert_eq(&curves_csv(&report()));
}

#[test]
fn junit() {
    check(
        Format::Junit,
        &expect![[r#"
            <?xml version="1.0" encoding="UTF-8"?>
            <testsuites name="wavetank" tests="13" failures="3" errors="0" skipped="0">
              <testsuite name="two &lt;zones&gt;" tests="13" failures="3" errors="0" skipped="0">
                <properties>
                  <property name="scenario.hash" value="blake3:ab12"/>
                  <property name="digest" value="6089862b91bf33b53f02b6f621b16ee0b5ba94198bd15b5e9eff3fa9b123efc4"/>
                  <property name="version" value="0.1.0"/>
                </properties>
                <testcase classname="two &lt;zones&gt;.detection.first" name="detection.first p(99) &lt; 20s (all seeds)"/>
                <testcase classname="two &lt;zones&gt;.detection.first" name="detection.first p(99) &lt; 20s (seed 1)"/>
                <testcase classname="two &lt;zones&gt;.detection.first" name="detection.first p(99) &lt; 20s (seed 2)"/>
                <testcase classname="two &lt;zones&gt;.detection.first" name="detection.first p(99) &lt; 20s (seed 3)"/>
                <testcase classname="two &lt;zones&gt;.detection.all" name="detection.all max &lt; 30s (all seeds)">
                  <failure type="threshold" message="expected detection.all max &lt; 30s, found never">a, &quot;b&quot; in seed 2: never; 1 of 3 never happened; more seeds are not expected to change the verdict</failure>
                </testcase>
                <testcase classname="two &lt;zones&gt;.detection.all" name="detection.all max &lt; 30s (seed 1)"/>
                <testcase classname="two &lt;zones&gt;.detection.all" name="detection.all max &lt; 30s (seed 2)">
                  <failure type="threshold" message="expected detection.all max &lt; 30s, found never"></failure>
                </testcase>
                <testcase classname="two &lt;zones&gt;.detection.all" name="detection.all max &lt; 30s (seed 3)"/>
                <testcase classname="two &lt;zones&gt;.false_positives.episodes" name="false_positives.episodes count == 0 (all seeds)"/>
                <testcase classname="two &lt;zones&gt;.false_positives.episodes" name="false_positives.episodes count == 0 (seed 1)"/>
                <testcase classname="two &lt;zones&gt;.false_positives.episodes" name="false_positives.episodes count == 0 (seed 2)"/>
                <testcase classname="two &lt;zones&gt;.false_positives.episodes" name="false_positives.episodes count == 0 (seed 3)"/>
                <testcase classname="two &lt;zones&gt;.heal" name="heal max &lt; 1m (all seeds)">
                  <failure type="threshold" message="expected heal max &lt; 1m, found no samples">nothing in the timeline made one, so it cannot pass</failure>
                </testcase>
              </testsuite>
            </testsuites>
        "#]],
    );
}

#[test]
fn github() {
    check(
        Format::Github,
        &expect![[r#"
            ::error file=a%2Cb.yaml,line=31,title=two <zones>%3A detection.all::expected max < 30s, found never%0Aa, "b" in seed 2: never%0A1 of 3 never happened; more seeds are not expected to change the verdict
            ::error file=a%2Cb.yaml,title=two <zones>%3A heal::expected max < 1m, found no samples%0Anothing in the timeline made one, so it cannot pass
            Why a, "b"? wavetank trace scenario.yaml --seed 2 --about 'a, "b"' --kinds state,suspicion
            wavetank two <zones>: 2 of 4 thresholds failed
        "#]],
    );
}

#[test]
fn openmetrics() {
    check(
        Format::Openmetrics,
        &expect![[r##"
            # TYPE detection_first_seconds summary
            # UNIT detection_first_seconds seconds
            # HELP detection_first_seconds crash until the first dead record at any node
            detection_first_seconds{scenario="two <zones>",quantile="0"} 6.25 90.0
            detection_first_seconds{scenario="two <zones>",quantile="0.5"} 6.5 90.0
            detection_first_seconds{scenario="two <zones>",quantile="0.9"} 6.7 90.0
            detection_first_seconds{scenario="two <zones>",quantile="0.95"} 6.725 90.0
            detection_first_seconds{scenario="two <zones>",quantile="0.99"} 6.745 90.0
            detection_first_seconds{scenario="two <zones>",quantile="0.999"} 6.7495 90.0
            detection_first_seconds{scenario="two <zones>",quantile="1"} 6.75 90.0
            detection_first_seconds_sum{scenario="two <zones>"} 19.5 90.0
            detection_first_seconds_count{scenario="two <zones>"} 3 90.0
            # TYPE detection_all_seconds summary
            # UNIT detection_all_seconds seconds
            # HELP detection_all_seconds crash until all live, reachable members hold it dead
            detection_all_seconds{scenario="two <zones>",quantile="0"} 9.0 90.0
            detection_all_seconds{scenario="two <zones>",quantile="0.5"} 12.0 90.0
            detection_all_seconds{scenario="two <zones>",quantile="0.9"} +Inf 90.0
            detection_all_seconds{scenario="two <zones>",quantile="0.95"} +Inf 90.0
            detection_all_seconds{scenario="two <zones>",quantile="0.99"} +Inf 90.0
            detection_all_seconds{scenario="two <zones>",quantile="0.999"} +Inf 90.0
            detection_all_seconds{scenario="two <zones>",quantile="1"} +Inf 90.0
            detection_all_seconds_sum{scenario="two <zones>"} +Inf 90.0
            detection_all_seconds_count{scenario="two <zones>"} 3 90.0
            # TYPE false_positives_episodes counter
            # HELP false_positives_episodes times that a running, reachable member was declared dead, by however many observers
            false_positives_episodes_total{scenario="two <zones>"} 0 90.0
            # TYPE suspicions counter
            # HELP suspicions records that turned suspect
            suspicions_total{scenario="two <zones>"} 18 90.0
            # TYPE resurrections counter
            # HELP resurrections dead or left records seen alive again without a restart
            resurrections_total{scenario="two <zones>"} 0 90.0
            # TYPE bytes_sent counter
            # HELP bytes_sent datagram payload sent
            bytes_sent_total{scenario="two <zones>"} 3000006 90.0
            # TYPE bandwidth_node_bytes_per_second gauge
            # UNIT bandwidth_node_bytes_per_second bytes_per_second
            # HELP bandwidth_node_bytes_per_second payload bytes sent per node and second, all kinds
            bandwidth_node_bytes_per_second{scenario="two <zones>",stat="mean"} 1000.5 90.0
            bandwidth_node_bytes_per_second{scenario="two <zones>",stat="min"} 900.5 90.0
            bandwidth_node_bytes_per_second{scenario="two <zones>",stat="max"} 1100 90.0
            # TYPE threshold_passed gauge
            # HELP threshold_passed whether the threshold holds over all runs
            threshold_passed{scenario="two <zones>",metric="detection.first",expression="p(99) < 20s"} 1 90.0
            threshold_passed{scenario="two <zones>",metric="detection.all",expression="max < 30s"} 0 90.0
            threshold_passed{scenario="two <zones>",metric="false_positives.episodes",expression="count == 0"} 1 90.0
            threshold_passed{scenario="two <zones>",metric="heal",expression="max < 1m"} 0 90.0
            # TYPE detection_over_time gauge
            # HELP detection_over_time curve over simulated time
            detection_over_time{scenario="two <zones>",event="crash-1",subject="a-0",seed="1"} 0 10.0
            detection_over_time{scenario="two <zones>",event="crash-1",subject="a-0",seed="1"} 2 16.2
            detection_over_time{scenario="two <zones>",event="crash-1",subject="a-0",seed="1"} 63 16.4
            detection_over_time{scenario="two <zones>",event="crash-1",subject="a-0",seed="2"} 0 10.0
            detection_over_time{scenario="two <zones>",event="crash-1",subject="a-0",seed="2"} 2 16.2
            detection_over_time{scenario="two <zones>",event="crash-1",subject="a-0",seed="2"} 63 16.4
            detection_over_time{scenario="two <zones>",event="crash-1",subject="a-0",seed="3"} 0 10.0
            detection_over_time{scenario="two <zones>",event="crash-1",subject="a-0",seed="3"} 2 16.2
            detection_over_time{scenario="two <zones>",event="crash-1",subject="a-0",seed="3"} 63 16.4
            # EOF
        "##]],
    );
}
