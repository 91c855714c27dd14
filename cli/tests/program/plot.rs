//! Tests of `wavetank plot`, and of the dissemination plots of the other commands.

use crate::{Shell, assert_fits};

const SPREAD: &str = "version: 1\nname: spread\nduration: 20s\nseeds: 4\ncluster: {nodes: 20}\n\
                      timeline: [{at: 1s, update: {nodes: {pick: 1}}}]\n";

#[test]
fn one_command_plots_a_curve_per_setting() {
    let shell = Shell::new();
    let done = shell.run("plot --nodes 20 --seeds 3 --vary RetransmitMult=1,4");
    assert_eq!(done.code, 0, "{}", done.err);
    assert_fits(&done.out);
    let (svg, csv) = (shell.read("dissemination.svg"), shell.read("dissemination.csv"));
    for label in ["retransmit_mult 1", "retransmit_mult 4"] {
        assert!(svg.contains(label) && csv.contains(&format!("\n{label},update,0,0,")), "{csv}");
    }
    assert!(svg.contains("nodes not yet reached"));
    let waited = |label: &str| {
        let row = done.out.lines().find(|line| line.contains(label)).expect("a row");
        row.rsplit(' ').next().and_then(|cell| cell.strip_suffix('%')?.parse::<f64>().ok())
    };
    assert!(waited("retransmit_mult 1") > Some(50.0), "{}", done.out);
    assert!(waited("retransmit_mult 4").is_some_and(|percent| percent < 10.0), "{}", done.out);

    shell.write("mine.csv", "important");
    for (arguments, message) in
        [("-o mine.png", "refusing to overwrite"), ("-o a.pdf", ".svg or .png")]
    {
        let done = shell.run(&format!("plot {arguments}"));
        assert!(done.code == 2 && done.err.contains(message), "{}", done.err);
    }
}

#[test]
fn every_results_directory_has_the_plot_and_can_be_plotted_again() {
    let shell = Shell::new();
    shell.write("spread.yaml", SPREAD);
    for (command, page, label) in [
        ("run", "report", "nodes reached"),
        ("compare --seeds 4 --with=gossip_nodes=1", "compare", "B: gossip_nodes 1"),
        ("sweep --vary gossip_nodes=1,3", "sweep", "gossip_nodes 1"),
        ("tune --seeds 4 --conditions none --vary gossip_interval=50ms,200ms", "answer", "faster"),
    ] {
        let done = shell.run(&format!("{command} spread.yaml --out {page}"));
        assert_eq!(done.code, 0, "{}", done.err);
        let svg = shell.read(&format!("{page}/plots/dissemination.svg"));
        assert!(svg.contains(label), "{command}");
        assert_eq!(shell.run(&format!("plot {page} -o again.svg")).code, 0);
        assert_eq!(shell.read("again.svg"), svg);
        let html = shell.read(&format!("{page}/{page}.html"));
        let (open, _) = html.split_once("<details").expect("the page has collapsed parts");
        assert!(open.contains("id=\"plot-dissemination\""), "{command}");
    }
}
