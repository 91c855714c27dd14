//! Error messages for invalid JSON. They never quote the input, because the user may have passed
//! the wrong file, and its contents could be secret.

/// Describes a JSON error and its position without quoting the input.
pub fn describe_error(error: &serde_json::Error) -> String {
    let text = error.to_string();
    if !error.is_data() || text.starts_with("missing field") {
        return text;
    }
    match text.rfind("expected ") {
        Some(at) => text[at..].to_owned(),
        None => format!("invalid value at line {} column {}", error.line(), error.column()),
    }
}

/// Returns a schema name that is safe to print: `name` if it is a Wavetank schema, otherwise
/// `unknown`.
pub fn known_schema(name: &str) -> &str {
    let plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '/';
    let ours = name.strip_prefix("wavetank.").is_some_and(|rest| rest.chars().all(plain));
    if ours { name } else { "unknown" }
}

#[cfg(test)]
mod tests {
    use serde_json::from_str;

    use super::*;

    #[test]
    fn errors_do_not_quote_the_input() {
        let secret = "[true, \"expected hunter2\"]";
        let error = from_str::<Vec<bool>>(secret).expect_err("a string is not a boolean");
        assert_eq!(describe_error(&error), "expected a boolean at line 1 column 25");
        let error = from_str::<bool>("tru").expect_err("the input is not valid JSON");
        assert_eq!(describe_error(&error), error.to_string());
        assert_eq!(known_schema("wavetank.report/2"), "wavetank.report/2");
        assert_eq!(known_schema("hunter2"), "unknown");
    }
}
