//! Reads the literal parts of a templated `config` string in Helm values.

use crate::source_files::{Node, NodeKind, SourceSpan};

/// The readable part of a template.
pub struct Template {
    /// The YAML outside of conditionals and loops. Values keep their inline `{{ ... }}`.
    pub roots: Vec<Node>,
    /// The skipped lines inside conditionals and loops.
    pub conditional_lines: Vec<SourceSpan>,
}

/// Parses the block scalar at `at` in `text`. Returns `None` if its literal parts are not YAML.
pub fn parse(text: &str, at: SourceSpan) -> Option<Template> {
    let part = crate::yaml::block_content(text, at)?;
    // Template syntax is overwritten in place, so that spans stay valid.
    let mut plain = text[..part.start].to_owned();
    let mut conditional_lines = Vec::new();
    let (mut depth, mut in_action) = (0_u32, false);
    for line in text[part.clone()].split_inclusive('\n') {
        let (from, content) = (plain.len(), line.trim_end());
        let is_conditional = depth > 0;
        let is_action = in_action || content.trim_start().starts_with("{{");
        for action in content.split("{{").skip(1) {
            match action.trim_start_matches(['-', ' ']).split([' ', '}', '-']).next() {
                Some("if" | "with" | "range" | "define" | "block") => depth += 1,
                Some("end") => depth = depth.saturating_sub(1),
                _ => {}
            }
        }
        let (open, close) = (content.rfind("{{"), content.rfind("}}"));
        in_action = open > close || in_action && close.is_none();
        if is_action || is_conditional {
            plain += &" ".repeat(content.len());
            let start = from + content.len() - content.trim_start().len();
            conditional_lines.push(SourceSpan { from: start, to: plain.len(), ..at });
        } else if let Some(start) = content.find("{{") {
            let end = close.filter(|_| !in_action).map_or(content.len(), |close| close + 2);
            plain.extend([&content[..start], &"x".repeat(end - start), &content[end..]]);
        } else {
            plain += content;
        }
        plain += &line[content.len()..];
    }
    let (roots, errors) = wavetank_scenarios::yaml::documents(&plain, at.text_index, part, true);
    let mut roots = roots.filter(|_| errors.is_empty())?;
    for root in &mut roots {
        restore(root, text);
    }
    Some(Template { roots, conditional_lines })
}

/// Restores the text of the values that contain template syntax.
fn restore(node: &mut Node, source: &str) {
    match &mut node.kind {
        NodeKind::Null => {}
        NodeKind::Scalar { text, .. } => {
            if let Some(raw) = source.get(node.span.range()).filter(|raw| raw.contains("{{")) {
                raw.clone_into(text);
            }
        }
        NodeKind::List(items) => items.iter_mut().for_each(|item| restore(item, source)),
        NodeKind::Map(pairs) => pairs.iter_mut().for_each(|pair| restore(&mut pair.value, source)),
    }
}
