//! The playground's engine. The committed `web/engine.wasm.gz` must match the current simulator. It
//! runs in an interpreter, so these tests need no browser.

use miniz_oxide::inflate::decompress_to_vec;
use rayon::prelude::*;
use serde_json::{Value, json};
use wasmi::{Engine, Linker, Module, Store, TypedFunc};

use crate::common::fixtures;

const PACKED: &[u8] = include_bytes!("../../../web/engine.wasm.gz");
/// Lengths of the gzip header and footer, in bytes.
const HEADER: usize = 10;
const FOOTER: usize = 8;
const STALE: &str =
    "the playground's engine is out of date; run `make engine` and commit the result";

/// The engine in an interpreter.
struct Interpreted {
    store: Store<()>,
    memory: wasmi::Memory,
    // The exports of `web/engine/src/memory.rs`: allocate a request buffer, handle the request
    // and return the response's length, and return the response's address.
    room: TypedFunc<u32, u32>,
    ask: TypedFunc<(), u32>,
    told: TypedFunc<(), u32>,
}

impl Interpreted {
    fn new() -> Self {
        let module = decompress_to_vec(&PACKED[HEADER..PACKED.len() - FOOTER]).unwrap();
        let engine = Engine::default();
        let module = Module::new(&engine, &module).unwrap();
        let mut store = Store::new(&engine, ());
        let instance = Linker::new(&engine).instantiate_and_start(&mut store, &module).unwrap();
        Self {
            memory: instance.get_memory(&store, "memory").unwrap(),
            room: instance.get_typed_func(&store, "room").unwrap(),
            ask: instance.get_typed_func(&store, "ask").unwrap(),
            told: instance.get_typed_func(&store, "told").unwrap(),
            store,
        }
    }

    fn answer(&mut self, question: &str) -> String {
        let room = self.room.call(&mut self.store, question.len() as u32).unwrap();
        self.memory.write(&mut self.store, room as usize, question.as_bytes()).unwrap();
        let length = self.ask.call(&mut self.store, ()).unwrap();
        let told = self.told.call(&mut self.store, ()).unwrap();
        let mut answer = vec![0; length as usize];
        self.memory.read(&self.store, told as usize, &mut answer).unwrap();
        String::from_utf8(answer).unwrap()
    }
}

#[test]
fn the_committed_engine_matches_the_simulator_for_every_product() {
    fixtures("products").par_iter().for_each(|(name, scenario)| {
        let (mut engine, scenario) = (Interpreted::new(), scenario.text());
        let mut ask = |question: Value, runs: &str| {
            let request = format!("{question}\n{runs}");
            let answer = engine.answer(&request);
            let is_current = answer == wavetank_engine::answer(&request);
            assert!(is_current, "{name}, request {}: {STALE}", question["ask"]);
            assert!(!answer.starts_with("{\"error\""), "{name}: {answer}");
            answer
        };
        ask(json!({ "ask": "open", "scenario": scenario }), "");
        // The answer has the run with its digest on the first line, and then the replay.
        let answer = ask(json!({ "ask": "run", "scenario": scenario, "seed": 1 }), "");
        let run = answer.lines().next().unwrap();
        ask(json!({ "ask": "report", "scenario": scenario }), run);
        ask(json!({ "ask": "explain", "scenario": scenario, "number": 1 }), run);
    });
}

#[test]
fn the_committed_engine_knows_every_preset_setting_and_action() {
    let question = json!({ "ask": "about" }).to_string();
    let answer = Interpreted::new().answer(&question);
    assert_eq!(answer, wavetank_engine::answer(&question), "{STALE}");
}

/// Returns the native engine's response, with one value per line.
fn answers(question: &Value) -> Vec<Value> {
    let answer = wavetank_engine::answer(&question.to_string());
    answer.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[test]
fn a_group_setting_has_its_own_slider() {
    let scenario = "version: 1\nname: a\nduration: 9s\n\
                    cluster: {groups: [{name: a, nodes: 2, config: {suspicion_mult: 8}}, \
                    {name: b, nodes: 2}]}\n";
    let open = &answers(&json!({ "ask": "open", "scenario": scenario }))[0];
    let sliders = open["controls"].as_array().unwrap().iter().filter_map(|slider| {
        let path = slider["path"].as_str().filter(|path| path.ends_with("suspicion_mult"))?;
        Some((path, slider["values"][slider["now"].as_u64()? as usize].as_str()?))
    });
    let found: Vec<_> = sliders.collect();
    let of_group = ("cluster.groups.a.config.suspicion_mult", "8");
    assert_eq!(found, [("cluster.config.suspicion_mult", "4"), of_group]);
}

#[test]
fn sliders_cover_only_settings_that_the_product_exposes() {
    let scenario = "version: 1\nname: a\nduration: 9s\ncluster: {preset: alertmanager, nodes: 3}\n";
    let open = &answers(&json!({ "ask": "open", "scenario": scenario }))[0];
    let sliders = open["controls"].as_array().unwrap().iter();
    let paths = sliders.filter_map(|s| s["path"].as_str()?.strip_prefix("cluster.config."));
    let wanted = [
        "gossip_interval",
        "probe_interval",
        "probe_timeout",
        "push_pull_interval",
        "peer_timeout",
    ];
    assert_eq!(paths.collect::<Vec<_>>(), wanted);
}

#[test]
fn servers_have_sliders_and_a_history_in_the_replay() {
    for (preset, product) in [("consul-lan", "consul"), ("nomad", "nomad")] {
        let scenario = format!(
            "version: 1\nname: a\nduration: 15s\ncluster: {{preset: {preset}, nodes: 6, \
             {product}: {{servers: 5, version: 1.9.3, raft_multiplier: 2}}}}\n\
             timeline: [{{at: 2s, crash: leader}}]\n"
        );
        let open = &answers(&json!({ "ask": "open", "scenario": scenario }))[0];
        let controls = open["controls"].as_array().unwrap();
        assert_eq!(controls[0]["values"][0], "5", "the smallest cluster holds all servers");
        let around = controls.iter().filter(|slider| slider["part"] == "servers").map(|slider| {
            let now = slider["now"].as_u64().unwrap() as usize;
            &slider["values"].as_array().unwrap()[now - 1..=now + 1]
        });
        assert_eq!(around.collect::<Vec<_>>(), [["1", "2", "3"], ["1.9.0", "1.9.3", "1.10.0"]]);

        let replay = &answers(&json!({ "ask": "run", "scenario": scenario, "seed": 1 }))[1];
        let (raft, crashed) = (&replay["raft"], replay["acts"][0]["places"][0].as_u64().unwrap());
        let roles = &raft["servers"][crashed as usize]["roles"];
        assert_eq!(*roles, json!([[0, 4.0], [2_000_000_000, 0.0]]));
        assert_eq!([&raft["role_names"][4], &raft["role_names"][0]], ["leader", "down"]);
        assert_eq!(raft["writes_down"][1][1], 1.0);
    }
}

#[test]
fn a_condition_without_an_end_lasts_as_long_as_the_run() {
    let scenario = "version: 1\nname: a\nduration: 9s\ncluster: {nodes: 3}\n\
                    timeline:\n- {at: 2s, partition: {nodes: node-0}}\n\
                    - {at: 3s, crash: {nodes: node-0}}\n";
    let replay = &answers(&json!({ "ask": "run", "scenario": scenario, "seed": 1 }))[1];
    let ends = replay["acts"].as_array().unwrap().iter().map(|act| act["until_ns"].as_u64());
    assert_eq!(ends.collect::<Vec<_>>(), [Some(9_000_000_000), None]);
}
