//! Tests of the results directory: its files, refusal of unrelated directories, and re-rendering a
//! report.

use std::fs;

use crate::Shell;

fn names(shell: &Shell, folder: &str) -> Vec<String> {
    let entries = fs::read_dir(shell.folder.join(folder)).expect("a folder");
    let mut names: Vec<String> =
        entries.map(|e| e.expect("an entry").file_name().to_string_lossy().into_owned()).collect();
    names.sort();
    names
}

const FILES: [&str; 8] = [
    "curves.csv",
    "junit.xml",
    "plots",
    "report.html",
    "report.json",
    "report.md",
    "samples.csv",
    "scenario.yaml",
];

#[test]
fn a_results_directory_is_complete_and_reproducible() {
    let shell = Shell::new();
    let done = shell.run("run small.yaml --out deep/out");
    assert_eq!(done.code, 0, "{}", done.err);
    assert!(done.out.contains("deep/out/report.html") && done.err.is_empty(), "{}", done.err);
    assert_eq!(names(&shell, "deep/out"), FILES);
    let plots = names(&shell, "deep/out/plots");
    assert!(plots.contains(&"detection.svg".to_owned()), "{plots:?}");
    assert!(!plots.iter().any(|p| p.contains(".png")), "{plots:?}");
    // Commands in a results directory refer to its own copy of the scenario.
    let printed = shell.run("run small.yaml --format json").out;
    assert_eq!(shell.read("deep/out/report.json"), printed.replace("small.yaml", "scenario.yaml"));

    // Rewrite the same directory with PNGs, rerun from the resolved scenario, and re-render the
    // report.
    assert_eq!(shell.run("run small.yaml --out deep/out --png").code, 0);
    assert_eq!(names(&shell, "deep/out/plots").len(), 2 * plots.len());
    assert_eq!(shell.run("run deep/out/scenario.yaml --out second --quiet").code, 0);
    assert_eq!(shell.run("report deep/out --out third").code, 0);
    for other in ["second", "third"] {
        for file in FILES.into_iter().filter(|f| f.contains('.')) {
            let same =
                shell.read(&format!("deep/out/{file}")) == shell.read(&format!("{other}/{file}"));
            assert!(same, "{other}/{file}");
        }
        assert_eq!(names(&shell, &format!("{other}/plots")), plots);
        for plot in &plots {
            let of = |folder: &str| shell.read(&format!("{folder}/plots/{plot}"));
            assert_eq!(of("deep/out"), of(other), "{other}: {plot}");
        }
    }
}

#[test]
fn an_unrelated_directory_is_refused_before_anything_runs() {
    let shell = Shell::new();
    fs::create_dir(shell.folder.join("mine")).expect("a folder");
    shell.write("mine/thesis.tex", "");
    let done = shell.run("run small.yaml --out mine");
    assert_eq!((done.code, done.out.as_str()), (2, ""));
    assert!(
        done.err.contains("not a results directory (no report.json); choose a new"),
        "{}",
        done.err
    );
    assert_eq!(names(&shell, "mine"), ["thesis.tex"]);
    let done = shell.run("run small.yaml --out small.yaml");
    assert_eq!(done.code, 2);
    assert!(done.err.contains("it is a file"), "{}", done.err);
}

#[test]
fn the_report_path_is_not_printed_if_writing_fails() {
    let shell = Shell::new();
    assert_eq!(shell.run("run small.yaml --out out").code, 0);
    fs::remove_file(shell.folder.join("out/samples.csv")).expect("a file");
    fs::create_dir(shell.folder.join("out/samples.csv")).expect("a folder");
    let done = shell.run("run small.yaml --out out");
    assert!(done.code == 1 && done.err.contains("cannot write out/samples.csv"), "{}", done.err);
    assert!(!done.out.contains("report.html"), "{}", done.out);
}

#[test]
fn results_are_printed_even_if_the_directory_cannot_be_written() {
    let shell = Shell::new();
    for (command, file) in [
        ("compare small.yaml --with gossip_nodes=2 --seeds 2", "compare.md"),
        ("sweep small.yaml --vary gossip_nodes=2,3", "sweep.md"),
        (
            "tune small.yaml --conditions none --vary gossip_nodes=2,3 --seeds 4 --fp-rate 5",
            "answer.md",
        ),
    ] {
        let command = format!("{command} --out {file}-folder");
        let first = shell.run(&command);
        let path = shell.folder.join(format!("{file}-folder/{file}"));
        fs::remove_file(&path).expect("a file");
        fs::create_dir(&path).expect("a folder");
        let again = shell.run(&command);
        assert!(again.code == 1 && again.err.contains("cannot write"), "{}", again.err);
        let mut without_report = first.out.lines().filter(|line| !line.starts_with("Report: "));
        assert_eq!(again.out.lines().last(), without_report.next_back(), "{command}");
        assert!(!again.out.contains("-folder/"), "{}", again.out);
    }
}

#[test]
fn report_recognizes_the_directories_of_other_commands() {
    let shell = Shell::new();
    for (command, out, instead) in [
        ("sweep small.yaml --vary gossip_nodes=2,3", "all", "open all/sweep.html"),
        (
            "sweep small.yaml --vary gossip_nodes=2,3 --shard 0/2",
            "part",
            "merge the sweep's shards with `wavetank merge DIR...",
        ),
        ("compare small.yaml --with gossip_nodes=2 --seeds 2", "two", "open two/compare.html"),
        (
            "tune small.yaml --conditions none --vary gossip_nodes=2,3 --seeds 4 --fp-rate 5",
            "best",
            "open best/answer.html",
        ),
    ] {
        shell.run(&format!("{command} --out {out}"));
        let done = shell.run(&format!("report {out}"));
        let wanted = format!("{out} does not contain a run report; {instead}");
        assert!(done.code == 2 && done.err.contains(&wanted), "{command}: {}", done.err);
    }
}

#[test]
fn a_report_is_rendered_again_in_any_format() {
    let shell = Shell::new();
    assert_eq!(
        shell.run("run small.yaml --out out --set thresholds.detection.first=[\"max<1ns\"]").code,
        99
    );
    for format in ["text", "json", "markdown", "csv", "junit", "openmetrics"] {
        let arguments = format!("--format {format}");
        let first = shell.run(&format!(
            "run small.yaml --set thresholds.detection.first=[\"max<1ns\"] {arguments}"
        ));
        let again = shell.run(&format!("report out {arguments}"));
        // The two reports name different paths of the scenario, so lines of text wrap differently.
        let plain = |text: &str| match format {
            "text" => text.split("\nNext: ").next().unwrap_or_default().to_owned(),
            "json" => text.replace(
                r#"small.yaml --set 'thresholds.detection.first=[\"max<1ns\"]'"#,
                "scenario.yaml",
            ),
            _ => text.replace(
                "small.yaml --set 'thresholds.detection.first=[\"max<1ns\"]'",
                "out/scenario.yaml",
            ),
        };
        assert_eq!((again.code, plain(&again.out)), (0, plain(&first.out)), "{format}");
    }
    for (arguments, says) in [
        ("report nowhere", "--out DIR"),
        ("report small.yaml", "invalid report"),
        ("report out --format tex", "did you mean `text`?"),
    ] {
        let done = shell.run(arguments);
        assert_eq!(done.code, 2, "{arguments}");
        assert!(done.err.contains(says), "{arguments}: {}", done.err);
    }
    shell.write("out/report.json", "{\"schema\": \"wavetank.report/9\"}");
    assert!(shell.run("report out").err.contains("wavetank.report/9"));
}
