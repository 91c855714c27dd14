//! Tests of `wavetank tune`: its answer, and the one after an interrupt.

use std::process::Command;

use serde_json::Value;

use crate::{Shell, assert_fits, ownership::wait, sweep::kept};

/// Two knobs; the best value of the first lies beyond its range.
const SEARCH: &str = "tune small.yaml --vary probe_interval=900ms,1s,1250ms --vary suspicion_mult=3..6 --seeds 8 \
                      --fp-rate 5 --quiet";

/// A text in one line.
fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn the_answer_names_each_change_and_the_ranges_to_widen() {
    let shell = Shell::new();
    let done = shell.run(&format!("{SEARCH} --out t"));
    assert_eq!(done.code, 0, "{}", done.err);
    assert_fits(&done.out);
    let said = one_line(&done.out);
    // The sentence has the change, its effect, and the confidence.
    let sentence = said.split("✓ ").last().expect("a sentence");
    assert!(sentence.contains("probe_interval 1250ms instead of 1s"), "{sentence}");
    assert!(sentence.contains("less bandwidth (12 seeds, 95% confidence)"), "{sentence}");
    assert!(sentence.contains("no false positives in "), "{sentence}");
    // So few runs cannot settle a limit on a maximum.
    assert!(sentence.ends_with("(low confidence): detection.all: max < 25s."), "{sentence}");
    assert!(said.contains("1250ms is at the top of the searched range"), "{said}");
    let json: Value = serde_json::from_str(&shell.read("t/answer.json")).expect("JSON");
    assert_eq!(json["edges"][0]["key"], "cluster.config.probe_interval");
    // Both are evaluated on the same seeds.
    let fresh = &json["confirmation"];
    assert!(fresh["standing"]["seeds"].as_u64() > Some(8), "{fresh}");
    assert_eq!(fresh["today"]["seeds"], fresh["standing"]["seeds"]);
    let summary = json["summary"].as_str().expect("a sentence");
    let html = summary.replace('<', "&lt;");
    let escaped = html.replace('_', "\\_");
    assert!(sentence.starts_with(summary) && shell.read("t/answer.md").contains(&escaped));
    assert!(shell.read("t/answer.html").contains(&html));
    // The configuration has the summary and the command as comments.
    let file = shell.read("t/configuration.go");
    assert!(file.starts_with("// probe_interval 1250ms instead of 1s: "), "{file}");
    assert!(
        file.contains("\n// wavetank tune small.yaml --vary ") && !file.contains("--out"),
        "{file}"
    );
    assert!(file.contains("conf.ProbeInterval = 1250 * time.Millisecond // was 1s"), "{file}");
    // The proposed range is accepted by `--widen`; a key that is not searched is refused.
    let wider = json["edges"][0]["wider"].as_str().expect("a range");
    let on = shell.run(&format!("{SEARCH} --widen probe_interval={wider} --format json"));
    let on: Value = serde_json::from_str(&on.out).expect("JSON");
    let tried = on["tried"].as_array().expect("settings").iter();
    let farther = |t: &Value| t["settings"]["cluster.config.probe_interval"] == "1.5s";
    assert!(tried.clone().any(farther), "{tried:?}");
    let other = shell.run(&format!("{SEARCH} --widen gossip_nodes=1..9"));
    assert!(other.code == 2 && other.err.contains("add it with --vary"), "{}", other.err);
}

#[test]
fn an_interrupted_search_prints_the_best_settings_so_far() {
    let shell = Shell::new();
    // Proving that events are so rare takes too many fresh runs to finish.
    let search = "tune small.yaml --vary suspicion_mult=3..6 --vary probe_interval=1s..2s --seeds 8 \
                  --fp-rate 0.0005 --jobs 1 --out t";
    for signal in ["-INT", "-TERM"] {
        let mut child = shell.command(search).spawn().expect("the program");
        let before = kept(&shell.folder.join("t"));
        wait(&mut child, || kept(&shell.folder.join("t")) > before + 100);
        let pid = child.id().to_string();
        assert!(Command::new("kill").args([signal, &pid]).status().expect("kill").success());
        let done = child.wait_with_output().expect("its output");
        let [out, err] =
            [done.stdout, done.stderr].map(|text| String::from_utf8(text).expect("UTF-8"));
        assert_eq!(done.status.code(), Some(130), "{err}");
        assert!(
            one_line(&err).contains("finished runs are saved in t; rerun the command to resume"),
            "{err}"
        );
        assert_fits(&out);
        let said = one_line(&out);
        assert!(
            said.contains("○ interrupted; best so far (not validated on fresh seeds): "),
            "{said}"
        );
        assert!(said.contains("current best so far"), "{said}");
    }
}

/// A cluster in which news wait at some nodes whenever members crash.
const QUEUES: &str = "version: 1
name: queues
duration: 60s
most_queued: 3
seeds: 4
cluster: {nodes: 20}
timeline: [{at: 10s, crash: {nodes: {pick: 4}}}]
thresholds: {false_positives.episodes: \"count < 100\"}
";

#[test]
fn one_seed_is_too_few_for_a_search() {
    let shell = Shell::new();
    let done = shell.run("tune first-crash --seed 3 --quiet");
    assert_eq!(done.code, 2, "{}", done.err);
    let said = one_line(&done.err);
    assert!(
        said.contains("tuning requires at least 4 seeds to compare candidates, found 1"),
        "{said}"
    );
}

#[test]
fn settings_whose_runs_end_early_are_not_recommended_and_named_in_sweeps_and_comparisons() {
    let shell = Shell::new();
    shell.write("queues.yaml", QUEUES);
    let tuned = shell.run("tune queues.yaml --vary gossip_nodes=1..4 --quiet");
    assert_eq!(tuned.code, 99, "{}", tuned.out);
    for command in
        ["sweep queues.yaml --vary gossip_nodes=1,4", "compare queues.yaml --with gossip_nodes=1"]
    {
        let done = shell.run(command);
        assert!(one_line(&done.out).contains("runs ended early (first at"), "{}", done.out);
    }
}

#[test]
fn the_sentence_and_the_table_judge_rare_events_alike() {
    let shell = Shell::new();
    let scenario = "version: 1\nname: rare\nduration: 40s\ncluster: {nodes: 20}\n\
                    network: {loss: 12%}\ntimeline: [{at: 5s, crash: {nodes: {pick: 1}}}]\n\
                    thresholds: {false_positives.episodes: \"count == 0\"}\n";
    shell.write("rare.yaml", scenario);
    let done = shell.run(
        "tune rare.yaml --vary suspicion_mult=2,4 --goal detection.all:med --fp-rate 2 --quiet",
    );
    let said = one_line(&done.out);
    assert!(
        said.contains("✓ false_positives.episodes: count == 0 0 0.") && !said.contains("now fails"),
        "{said}"
    );
    assert!(said.contains(" per node-hour"), "{said}");
    // The sentence does not pass over those that happened.
    let (_, sentence) = said.rsplit_once("; false positives: ").expect("how many there were");
    assert!(!sentence.starts_with('0') && sentence.contains(" runs, one in "), "{said}");
}

#[test]
fn the_sentence_says_what_gets_worse_that_nobody_asked_about() {
    let shell = Shell::new();
    // Sent twice instead of eight times, news does not reach everybody by gossip.
    let scenario = "version: 1\nname: news\nduration: 40s\ncluster: {nodes: 24}\n\
                    network: {loss: 10%}\n\
                    timeline: [{at: 2s, crash: {nodes: {pick: 1}}}, {at: 3s, every: 5s, times: 5, \
                    update: {nodes: {pick: 1, repick: true}, meta_bytes: 64}}]\n\
                    thresholds: {detection.all: \"med < 30s\"}\n";
    shell.write("news.yaml", scenario);
    let done = shell.run("tune news.yaml --vary retransmit_mult=1,2,4 --quiet");
    let said = one_line(&done.out);
    let (_, price) = said.rsplit_once("; trade-off: ").expect("what got worse");
    assert!(price.contains("slower dissemination to all nodes"), "{said}");
}
