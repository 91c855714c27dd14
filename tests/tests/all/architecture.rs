//! Checks on the source tree: spec citations, module dependencies and file references.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
    sync::LazyLock,
};

use regex_lite::Regex;

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

/// Returns the repository path and text of every Rust file in the workspace.
fn sources() -> Vec<(String, String)> {
    let mut folders = vec![String::new()];
    let mut sources = Vec::new();
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(root().join(&folder)).unwrap() {
            let entry = entry.unwrap();
            let name = entry.file_name().into_string().unwrap();
            let path = format!("{folder}{name}");
            if entry.file_type().unwrap().is_dir() {
                if !name.starts_with('.') && name != "target" {
                    folders.push(path + "/");
                }
            } else if entry.path().extension().is_some_and(|kind| kind == "rs") {
                sources.push((path, fs::read_to_string(entry.path()).unwrap()));
            }
        }
    }
    sources.sort();
    sources
}

/// Returns each comment's first line number and its text, joined into one line.
fn comments(source: &str) -> Vec<(usize, String)> {
    let mut comments: Vec<(usize, String)> = Vec::new();
    let mut last = 0;
    for (i, line) in (1..).zip(source.lines()) {
        let Some((code, text)) = line.split_once("//") else { continue };
        let text = text.trim_start_matches(['/', '!']).trim();
        match comments.last_mut() {
            Some((_, comment)) if last + 1 == i && code.trim().is_empty() => {
                *comment += " ";
                *comment += text;
            }
            _ => comments.push((i, text.to_owned())),
        }
        last = i;
    }
    comments
}

/// Returns the sections of `docs/spec` in citation form: `memberlist 6.3`, `serf S9`.
fn sections() -> BTreeSet<String> {
    let mut sections = BTreeSet::new();
    for document in ["memberlist", "serf"] {
        let text = fs::read_to_string(root().join(format!("docs/spec/{document}.md"))).unwrap();
        let headings = text.lines().filter(|line| line.starts_with('#'));
        let numbers = headings.filter_map(|line| line.split(' ').nth(1));
        sections.extend(numbers.map(|number| format!("{document} {number}")));
    }
    sections
}

/// Citations such as `memberlist 6.3`, `serf 3.2 to 3.10` and `memberlist 6.4, S14`.
static CITATIONS: LazyLock<Regex> = LazyLock::new(|| {
    let number = r"[SB]?[1-9]\d*(?:\.\d+)?";
    let list = format!(r"\b(memberlist|serf) ({number}(?:(?:, | and | to ){number})*)");
    Regex::new(&list).unwrap()
});

/// Citations that do not name a document.
static NAMELESS: LazyLock<Regex> = LazyLock::new(|| {
    let number = r"\b[SB]\d+\b|(?:^| )\(\d+\.\d+(?:, \d+\.\d+)*\)";
    let words = r"\b[Ss]pecification,? \d|\b[Aa]ppendix [A-Z]";
    Regex::new(&format!("{number}|{words}")).unwrap()
});

/// Returns the citations in a comment that refer to a missing section or do not name a document.
fn wrong_citations(comment: &str, sections: &BTreeSet<String>) -> Vec<String> {
    let mut wrong = Vec::new();
    for citation in CITATIONS.captures_iter(comment) {
        let numbers = citation[2].split([' ', ',']).filter(|word| word.contains(char::is_numeric));
        let cited = numbers.map(|number| format!("{} {number}", &citation[1]));
        wrong.extend(cited.filter(|section| !sections.contains(section)));
    }
    let rest = CITATIONS.replace_all(comment, "");
    wrong.extend(NAMELESS.find_iter(&rest).map(|found| found.as_str().trim().to_owned()));
    wrong
}

#[test]
fn cited_sections_exist_in_the_specification() {
    let sections = sections();
    let mut wrong = Vec::new();
    for (path, source) in sources() {
        for (line, comment) in comments(&source) {
            let found = wrong_citations(&comment, &sections);
            wrong.extend(found.into_iter().map(|citation| format!("{path}:{line}: {citation}")));
        }
    }
    assert!(wrong.is_empty(), "not in docs/spec:\n{}", wrong.join("\n"));
}

#[test]
fn citations_must_name_a_document_and_an_existing_section() {
    let sections = ["memberlist 6.3", "memberlist S16", "serf 3"].map(str::to_owned).into();
    let wrong = |comment| wrong_citations(comment, &sections);
    assert_eq!(wrong("Dead (memberlist 6.3, S16), as in 0.2.2; serf 3."), [""; 0]);
    assert_eq!(wrong("Dead (memberlist 6.3 to 6.5)."), ["memberlist 6.5"]);
    assert_eq!(wrong("Told on (serf S16, 3)."), ["serf S16"]);
    assert_eq!(wrong("Dead (S16), or left (6.3)."), ["S16", "(6.3)"]);
    assert_eq!(wrong("The specification 9.3, or appendix C."), ["specification 9", "appendix C"]);
}

/// Returns the first segment of each path at the start of `text`: `a` for `a::b`, and `a` and `d`
/// for `{a::{b, c}, d}`.
fn first_names(text: &str) -> Vec<&str> {
    static TOKEN: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"\w+|\S").unwrap());
    let (mut names, mut depth, mut last) = (Vec::new(), 0, ",");
    for token in TOKEN.find_iter(text).map(|found| found.as_str()) {
        match token {
            "{" => depth += 1,
            "}" => depth -= 1,
            name if depth <= 1 && matches!(last, "{" | ",") => names.push(name),
            _ => {}
        }
        if depth == 0 {
            break;
        }
        last = token;
    }
    names
}

/// A file in a crate's `src`, its top-level module, and the top-level module that it imports.
type Import<'a> = (&'a str, &'a str, &'a str);

/// Returns the imports between the top-level modules in `src`, ignoring comments and unit tests. An
/// item that `lib.rs` re-exports is attributed to the module that defines it.
fn imports<'a>(sources: &'a [(String, String)], src: &str) -> BTreeSet<Import<'a>> {
    let [comment, export, word, start] = [
        r#"("(?:\\.|[^"\\\n])*")|//.*"#,
        r"\buse (?:crate::)?(\w+)::([^;]*);",
        r"(\w+)\s*(?:[,}]|$)",
        r"\bcrate::|\b(?:super::)+",
    ]
    .map(|pattern| Regex::new(pattern).unwrap());
    let module = |file: &'a str| file.split(['/', '.']).next().unwrap();
    let files = sources.iter().filter_map(|(path, source)| {
        let code = source.split("#[cfg(test)]\nmod tests {").next()?;
        let file = path.strip_prefix(src).filter(|file| !file.contains("tests"))?;
        Some((file, comment.replace_all(code, "$1")))
    });
    let (roots, files): (Vec<_>, Vec<_>) =
        files.partition(|(file, _)| matches!(*file, "lib.rs" | "main.rs" | "mod.rs"));
    // In a nested folder, only paths that start with its own name or with `super` stay inside it.
    let below_src = src.split_once("/src/").map_or("", |(_, folder)| folder);
    let prefix = format!("crate::{}", below_src.replace('/', "::"));
    let mut homes: BTreeMap<_, _> = files.iter().map(|f| (module(f.0), module(f.0))).collect();
    for found in roots.iter().flat_map(|(_, code)| export.captures_iter(code)) {
        let (_, [from, names]) = found.extract();
        let Some(&home) = homes.get(from) else { continue };
        for (_, [name]) in word.captures_iter(names).map(|found| found.extract()) {
            homes.entry(name).or_insert(home);
        }
    }
    let mut imports = BTreeSet::new();
    for (file, code) in &files {
        let up = "super::".repeat(file.trim_end_matches("/mod.rs").split('/').count());
        for path in start.find_iter(code).filter(|path| ["crate::", &up].contains(&path.as_str())) {
            let rest = &code[path.start()..];
            let skipped = if path.as_str() == up { up.as_str() } else { &prefix };
            let Some(rest) = rest.strip_prefix(skipped) else { continue };
            let named = first_names(rest).into_iter().filter_map(|n| homes.get(n));
            imports.extend(named.map(|&to| (*file, module(file), to)));
        }
    }
    imports.retain(|(_, from, to)| from != to);
    imports
}

/// Returns the imports of every cycle that spans two directories in `src`, as `file -> module`.
fn circles(sources: &[(String, String)], src: &str) -> Vec<String> {
    let imports = imports(sources, src);
    let mut reaches: BTreeSet<_> = imports.iter().map(|&(_, from, to)| (from, to)).collect();
    for via in imports.iter().map(|import| import.1).collect::<BTreeSet<_>>() {
        let next: Vec<_> = reaches.iter().filter(|way| way.0 == via).map(|way| way.1).collect();
        let before = reaches.iter().filter(|way| way.1 == via).map(|way| way.0);
        let ways: Vec<_> = before.flat_map(|from| next.iter().map(move |&to| (from, to))).collect();
        reaches.extend(ways);
    }
    let folders = sources.iter().filter_map(|(path, _)| path.strip_prefix(src)?.split_once('/'));
    let folders: BTreeSet<_> = folders.map(|(folder, _)| folder).collect();
    let joined = |a, b| reaches.contains(&(a, b)) && reaches.contains(&(b, a));
    imports
        .iter()
        .filter(|(_, from, to)| joined(*from, *to))
        .filter(|(_, from, _)| folders.iter().filter(|folder| joined(*from, **folder)).count() > 1)
        .map(|(file, _, to)| format!("{src}{file} -> {to}"))
        .collect()
}

#[test]
fn no_import_cycle_spans_two_directories() {
    let sources = sources();
    let paths = sources.iter().map(|(path, _)| path).filter(|path| path.contains("/src/"));
    let folders: BTreeSet<_> = paths.filter_map(|path| Some(&path[..=path.rfind('/')?])).collect();
    assert!(folders.contains("reports/src/") && folders.contains("sim-core/src/pool/"));
    let circles: Vec<_> = folders.into_iter().flat_map(|src| circles(&sources, src)).collect();
    assert!(circles.is_empty(), "import cycle:\n{}", circles.join("\n"));
}

#[test]
fn import_cycles_are_found_through_files_use_trees_and_re_exports() {
    let with = |last: &str| {
        let sources = [
            ("lib.rs", "pub use c::{inner::Thing, Other};"),
            ("a/mod.rs", "use super::{d::{self, e}, b::Item};"),
            ("b.rs", "fn f() -> crate::Thing {}"),
            ("c/inner.rs", last),
            ("c/tests.rs", "use crate::a;"),
            ("d/mod.rs", ""),
        ];
        circles(&sources.map(|(file, code)| (file.to_owned(), code.to_owned())), "")
    };
    for back in ["use crate::{\n    d::{x, y},\n    a,\n};", "f(\"//\", super::super::a::X)"] {
        assert_eq!(with(back), ["a/mod.rs -> b", "b.rs -> c", "c/inner.rs -> a"]);
    }
    let unit_test = "#[cfg(test)]\nmod tests {\n    use crate::a;\n}";
    for harmless in ["// crate::a", unit_test, "use super::a;", "use crate::{b, d::{x, a}};"] {
        assert_eq!(with(harmless), [""; 0], "{harmless}");
    }
}

#[test]
fn memberlist_does_not_import_serf() {
    let sources = sources();
    let imports = imports(&sources, "protocol/src/");
    let users = imports.iter().filter(|import| import.2 == "serf").map(|import| import.1);
    assert_eq!(users.collect::<BTreeSet<_>>(), ["codec", "endpoint", "tables"].into());
}

#[test]
fn pools_and_lower_layers_do_not_depend_on_consul_or_the_timeline() {
    let sources = sources();
    let is_low = |module| matches!(module, "pool" | "net" | "views" | "queue" | "arena" | "host");
    let imports = imports(&sources, "sim-core/src/");
    let is_high = |module| matches!(module, "cluster" | "consul" | "runtime");
    let upward = imports.iter().filter(|&&(_, from, to)| is_low(from) && is_high(to));
    assert_eq!(upward.collect::<Vec<_>>(), Vec::<&Import<'_>>::new());
    for (path, source) in &sources {
        let module = path.strip_prefix("sim-core/src/").and_then(|f| f.split(['/', '.']).next());
        assert!(!module.is_some_and(is_low) || !source.to_lowercase().contains("consul"), "{path}");
    }
}

#[test]
fn all_workflows_use_the_same_release_of_an_action() {
    let folder = fs::read_dir(root().join(".github/workflows")).unwrap();
    let written = ["cli/src/commands/sweep/emit/github.yaml", "docs/how-to/ci.md"];
    let files =
        folder.map(|file| file.unwrap().path()).chain(written.map(|file| root().join(file)));
    let text: String = files.map(|file| fs::read_to_string(file).unwrap()).collect();
    let action = Regex::new(r"(actions/[\w-]+)@(\S+)").unwrap();
    let mut releases = BTreeMap::new();
    for (_, [name, release]) in action.captures_iter(&text).map(|found| found.extract()) {
        assert_eq!(*releases.entry(name).or_insert(release), release, "{name}");
    }
    assert!(releases.len() > 3, "{releases:?}");
}

#[test]
fn files_named_in_the_architecture_docs_exist() {
    let read = |name| fs::read_to_string(root().join(name)).unwrap();
    let text = read("ARCHITECTURE.md") + &read("CONTRIBUTING.md");
    let sources = sources();
    let named = Regex::new(r"`([\w/{},]+\.rs)`").unwrap();
    let missing: Vec<_> = named
        .captures_iter(&text)
        .map(|found| found[1].to_owned())
        .filter(|file| !file.contains('{'))
        .filter(|file| !sources.iter().any(|(path, _)| path.ends_with(file.as_str())))
        .collect();
    assert!(missing.is_empty(), "{missing:?}");
}
