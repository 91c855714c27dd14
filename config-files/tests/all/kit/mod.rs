//! Shared test helpers for imports, compact problem text and round trips.

use std::path::Path;

use wavetank_applications::Config;
use wavetank_config_files::{
    ExportOptions, Exported, File, Form, Imported, Inexpressible, Note, NoteKind, OnInexpressible,
    Origin, Pool, Product, export, guess, import,
};

/// Imports one text, which must succeed.
pub fn read(product: Product, text: &str) -> Imported {
    read_all(product, &[("file", text)])
}

/// Imports several texts, which must succeed.
pub fn read_all(product: Product, texts: &[(&str, &str)]) -> Imported {
    let files: Vec<File<'_>> = texts.iter().map(|(name, text)| File { name, text }).collect();
    match import(&files, Some(product), Pool::Lan) {
        Ok(imported) => imported,
        Err(problems) => panic!("{product}: {problems}"),
    }
}

/// Returns the import problems, one per line, with position, message, label and help.
pub fn problems(product: Product, texts: &[(&str, &str)]) -> String {
    let files: Vec<File<'_>> = texts.iter().map(|(name, text)| File { name, text }).collect();
    let Err(problems) = import(&files, Some(product), Pool::Lan) else {
        return "no problem".to_owned();
    };
    let line = |p: &wavetank_scenarios::Problem| {
        let help = p.help.as_ref().map_or(String::new(), |h| format!(" | {h}"));
        format!("{}:{}:{}: {} | {}{help}", p.source, p.line, p.column, p.message, p.label)
    };
    problems.0.iter().map(line).collect::<Vec<_>>().join("\n")
}

/// Returns the value and origin of a setting.
pub fn setting(imported: &Imported, name: &str) -> (String, Origin) {
    let found = imported.settings.iter().find(|s| s.name == name);
    let Some(found) = found else { panic!("no setting `{name}`") };
    (found.value.clone(), found.origin.clone())
}

/// Returns the notes of one kind, one per line, with line number, key and text. Omits general "not
/// modeled" notes that have no line number.
pub fn notes(imported: &Imported, kind: NoteKind) -> String {
    let is_general = |n: &&Note| n.kind == NoteKind::NotModelled && n.line == 0;
    let found = imported.notes.iter().filter(|n| n.kind == kind && !is_general(n));
    found.map(|n| format!("{}: {}: {}", n.line, n.key, n.text)).collect::<Vec<_>>().join("\n")
}

/// Exports settings, which must succeed.
pub fn write(product: Product, config: &Config, form: Form) -> Exported {
    let options = ExportOptions { form, ..ExportOptions::default() };
    match export(product, Pool::Lan, config, options) {
        Ok(exported) => exported,
        Err(refused) => panic!("{product}: {refused:?}"),
    }
}

/// Returns the settings that cannot be exported. Also checks that they can be written as comments.
pub fn refusals(product: Product, config: &Config, form: Form) -> Vec<Inexpressible> {
    let options = ExportOptions { form, ..ExportOptions::default() };
    let Err(refused) = export(product, Pool::Lan, config, options) else { return Vec::new() };
    let lenient = ExportOptions { inexpressible: OnInexpressible::Comment, ..options };
    let Ok(exported) = export(product, Pool::Lan, config, lenient) else {
        panic!("{product} failed to export even with comments")
    };
    let all = exported.text + &exported.notes.join("\n");
    for one in &refused {
        let line = format!("cannot set {} = {} (", one.name, one.value);
        assert!(all.contains(&line), "{all}");
    }
    refused
}

/// Returns a product's example files, sorted by name.
pub fn files(product: Product) -> Vec<(String, String)> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/files").join(product.name());
    let Ok(entries) = std::fs::read_dir(&folder) else { panic!("no folder {}", folder.display()) };
    let mut files: Vec<(String, String)> = entries
        .flatten()
        .map(|e| {
            let text = std::fs::read_to_string(e.path());
            (e.file_name().to_string_lossy().into_owned(), text.unwrap_or_default())
        })
        .collect();
    files.sort();
    assert!(
        files.len() >= 6,
        "expected the default file and at least five others in {}",
        folder.display()
    );
    files
}

/// A file's name, its base preset, and the settings that it changes.
pub type Expected<'a> = (&'a str, &'a str, &'a [(&'a str, &'a str)]);

/// Checks that each file in a product's folder sets exactly the expected settings.
pub fn assert_files_set(product: Product, expected: &[Expected<'_>]) {
    let files = files(product);
    let names: Vec<&str> = files.iter().map(|(name, _)| name.as_str()).collect();
    assert_eq!(names, expected.iter().map(|(name, ..)| *name).collect::<Vec<_>>());
    for ((name, text), (_, preset, settings)) in files.iter().zip(expected) {
        let imported = read_all(product, &[(name, text)]);
        assert_eq!(imported.preset, *preset, "{name}");
        let base = wavetank_scenarios::presets::get(preset).map(|p| &p.config);
        assert!(base.is_some(), "{preset}");
        let own: Vec<(&str, &str)> = imported
            .preset_overrides()
            .filter(|s| matches!(s.origin, Origin::File { .. }) || s.name == "udp_buffer_size")
            .map(|s| (s.name, s.value.as_str()))
            .collect();
        assert_eq!(own, *settings, "{name}");
    }
}

/// Checks that importing, exporting and importing again preserves all settings, in each of the
/// forms.
pub fn assert_files_round_trip(product: Product, forms: &[Form]) {
    for (name, text) in files(product) {
        let guessed = guess(&[File { name: &name, text: &text }]).map(|g| g.product);
        assert_eq!(guessed, Ok(product), "{name}");
        let first = read_all(product, &[(&name, &text)]);
        for &form in forms {
            // Keys are never exported, and `write` does not pass the label text.
            let mut plain = without_key_and_label(&first.config);
            if let (Product::Consul, Some(serf)) = (product, &mut plain.serf) {
                // Servers disable name conflict resolution, but the server role is not exported.
                serf.enable_name_conflict_resolution = true;
            }
            let written = write(product, &plain, form);
            // dskit's defaults are exported as nothing, which does not identify a dskit file.
            let is_empty = product == Product::Dskit && written.text.trim().is_empty();
            let text = if is_empty { "memberlist: {}" } else { &written.text };
            let second = read_all(product, &[("written", text)]);
            assert_eq!(
                without_key_and_label(&second.config),
                plain,
                "{name} as {form:?}:\n{}",
                written.text
            );
            assert_eq!(write(product, &second.config, form).text, written.text, "{name}");
        }
    }
}

/// Returns the configuration without encryption and label. Keys are never exported, and `write`
/// does not pass the label text.
pub fn without_key_and_label(config: &Config) -> Config {
    config.clone().with(|c| {
        c.encryption = None;
        c.label = wavetank_protocol::Label::default();
    })
}
