//! Docker Swarm (networkdb) import and export: `daemon.json` or `dockerd` flags.
//!
//! Only the control plane MTU affects gossip: the maximum packet size is the MTU minus 100 bytes.
//! Docker hardcodes everything else to memberlist's LAN profile with encryption. The settings do
//! not cover networkdb's own layer above memberlist.

use wavetank_applications::Config;
use wavetank_scenarios::{ConfigValue, Problems};

use crate::{
    ExportOptions, ExportResult, Exported, File, Form, Imported, Origin, Pool, Product,
    export::export_settings,
    flags, foreign, hcl,
    import_builder::ImportBuilder,
    keys::{self, Key, KeyMeaning},
    preset_config,
    source_files::{Node, Pair, SourceFiles, SourceSpan, span},
    writers,
};

const MTU: &str = "network-control-plane-mtu";
/// Bytes of the MTU that libnetwork reserves for headers.
const HEADER_BYTES: u64 = 100;
/// Minimum MTU in bytes. The simulator requires packets of at least 512 bytes.
const MIN_MTU: u64 = 512 + HEADER_BYTES;
const MAX_MTU: u64 = 65_535;

/// The keys of `daemon.json`.
const KEYS: &[Key] = &[
    (MTU, KeyMeaning::Custom),
    ("tlskey", KeyMeaning::Secret),
    (
        "allow-nondistributable-artifacts allow-direct-routing api-cors-header \
         authorization-plugins bip bip6 bridge bridge-accept-fwmark builder cgroup-parent \
         containerd containerd-namespace containerd-plugins-namespace cpu-rt-period \
         cpu-rt-runtime cri-containerd data-root debug default-address-pools \
         default-cgroupns-mode default-gateway default-gateway-v6 default-ipc-mode \
         default-network-opts default-runtime default-shm-size default-ulimits dns dns-opts \
         dns-search exec-opts exec-root experimental features firewall-backend fixed-cidr \
         fixed-cidr-v6 group host-gateway-ip host-gateway-ips hosts http-proxy https-proxy icc \
         init init-path insecure-registries ip ip-forward ip-forward-no-drop ip-masq ip6tables \
         iptables ipv6 labels live-restore log-driver log-format log-level log-opts \
         max-concurrent-downloads max-concurrent-uploads max-download-attempts metrics-addr mtu \
         no-new-privileges no-proxy node-generic-resources oom-score-adjust pidfile proxies \
         raw-logs registry-mirrors rootless runtimes seccomp-profile selinux-enabled \
         shutdown-timeout storage-driver storage-opts swarm-default-advertise-addr tls tlscacert \
         tlscert tlsverify userland-proxy userland-proxy-path userns-remap validate",
        KeyMeaning::Irrelevant,
    ),
];

/// Imports `daemon.json` and `dockerd` flags.
pub fn import(files: &[File<'_>], pool: Pool) -> Result<Imported, Problems> {
    let (sources, preset) = (SourceFiles::new(files), "docker-networkdb");
    let mut builder =
        ImportBuilder::new(sources, Product::Docker, pool, preset, "memberlist-lan", |_| None);
    let rule = Origin::Derived { rule: format!("{MTU} 1500 - {HEADER_BYTES}") };
    builder.set("udp_buffer_size", "", ConfigValue::Number(1500 - HEADER_BYTES), rule, None);
    // Whether the MTU was last set by a flag, and where.
    let mut given: Option<(bool, SourceSpan)> = None;
    for (index, file) in files.iter().enumerate() {
        let is_flag = !file.is_json();
        let (entries, prefix) = if is_flag {
            (read_flags(index, &mut builder), "--")
        } else {
            let Some(root) = hcl::json_object(&mut builder.sources, index) else { continue };
            foreign::check_structure(&mut builder, &root, KEYS);
            (root.pairs().to_vec(), "")
        };
        let custom =
            &mut |builder: &mut ImportBuilder<'_>, key: &str, meaning: KeyMeaning, entry: &Pair| {
                let is_mtu = matches!(meaning, KeyMeaning::Custom);
                if is_mtu {
                    read_mtu(builder, key, &entry.value, is_flag, &mut given);
                }
                is_mtu
            };
        keys::read(&mut builder, &entries, prefix, KEYS, custom);
    }
    builder.note_rule(
        "",
        format!(
            "the maximum packet size is {MTU} minus {HEADER_BYTES} bytes; Docker has no other \
             gossip settings"
        ),
    );
    builder.finish()
}

/// Returns the flags that may affect gossip and adds notes for the rest. `--config-file` is noted
/// as unread unless a JSON file is also imported.
fn read_flags(file: usize, builder: &mut ImportBuilder<'_>) -> Vec<Pair> {
    let text = builder.sources.text(file);
    let takes_value = |flag: &str| (flag == MTU).then_some(true);
    let Some(mut flags) = flags::read(builder, file, &takes_value) else { return Vec::new() };
    if flags.is_empty() && !matches!(text.trim(), "" | "dockerd") && !flags::holds_arguments(text) {
        let at = span(file, 0..0);
        let help = "pass `daemon.json` or the `dockerd` command line";
        builder.sources.problem(at, "no Docker JSON config or flags found", "here", Some(help));
    }
    let only_flags = !builder.sources.files().iter().any(File::is_json);
    flags.retain(|flag| {
        let words = ["control-plane", "gossip", "tlskey"];
        let looked_at = words.iter().any(|word| flag.key.contains(*word));
        let key = format!("--{}", flag.key);
        if flag.key == "config-file" && only_flags {
            builder.note_unread_file(&key, &flag.value);
        } else if !looked_at {
            builder.note_irrelevant(&key, flag.key_span);
        }
        looked_at
    });
    flags
}

/// Reads the MTU from a file or flag. Setting it in both is an error, as in Docker.
fn read_mtu(
    builder: &mut ImportBuilder<'_>,
    key: &str,
    value: &Node,
    flag: bool,
    given: &mut Option<(bool, SourceSpan)>,
) {
    if let Some((other, before)) = given.replace((flag, value.span))
        && other != flag
    {
        let message = format!(
            "{key}: Docker does not start if this is set both as a flag and in the config \
                file"
        );
        let label = format!("also set in {}", builder.sources.file_name(before));
        return builder.sources.problem(value.span, message, label, None);
    }
    let Some(bytes) = value.plain().and_then(|text| text.parse::<u64>().ok()) else {
        return builder.wrong_type(key, value, "a byte count such as 1500");
    };
    if !(MIN_MTU..=MAX_MTU).contains(&bytes) {
        let message = format!("{key}: expected {MIN_MTU} to {MAX_MTU} bytes, found {bytes}");
        let help = "the control plane uses UDP; typical values are 1500 (Ethernet) and 9000 (jumbo \
            frames)";
        return builder.sources.problem(value.span, message, "out of range", Some(help));
    }
    let rule = format!("{MTU} {bytes} - {HEADER_BYTES}, {}", builder.sources.place(value.span));
    let budget = ConfigValue::Number(bytes - HEADER_BYTES);
    builder.set("udp_buffer_size", "", budget, Origin::Derived { rule }, Some(value.span));
}

/// Exports the MTU as `daemon.json` or as a flag.
pub fn export(_pool: Pool, config: &Config, options: ExportOptions<'_>) -> ExportResult {
    let dashes = if options.form == Form::Flags { "--" } else { "" };
    let key = |name: &str| {
        let fits = u64::from(config.udp_buffer_size) + HEADER_BYTES <= MAX_MTU;
        (name == "udp_buffer_size" && fits).then(|| format!("{dashes}{MTU}"))
    };
    let why = |name: &str| match name {
        "udp_buffer_size" => format!("{MTU} cannot exceed {MAX_MTU}"),
        _ => "Docker hardcodes this setting".to_owned(),
    };
    let default = preset_config("docker-networkdb");
    let mut settings = export_settings(config, default, key, why, options.always_written);
    for (_, difference) in &mut settings.keys {
        for bytes in [&mut difference.wanted, &mut difference.default] {
            if let ConfigValue::Number(bytes) = bytes {
                *bytes += HEADER_BYTES;
            }
        }
    }
    let notes = settings.comments(options)?;
    if options.form == Form::Flags {
        return Ok(Exported { text: writers::flags(&settings, None, options), notes });
    }
    Ok(writers::hcl_or_json(&settings, notes, ExportOptions { form: Form::Json, ..options }))
}
