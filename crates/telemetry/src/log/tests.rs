//! Tests of log filters and formats, with the output captured in memory.

use std::io::Write;
use std::sync::{Arc, Mutex};

use super::*;

#[derive(Clone, Default)]
struct CapturedOutput(Arc<Mutex<Vec<u8>>>);

impl Write for CapturedOutput {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.lock().unwrap().write(bytes)
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

fn logged(filter: &str, format: LogFormat) -> String {
    logged_by(filter, format, || {
        tracing::warn!(target: "shard", shard = 3, "lost leadership");
        tracing::info!(target: "shard", "quiet");
        tracing::info!(target: "node", "started");
    })
}

fn logged_by(filter: &str, format: LogFormat, log: impl FnOnce()) -> String {
    let lines = CapturedOutput::default();
    let writer = lines.clone();
    let config = LogConfig { filter: filter.to_owned(), format, colour: false };
    let subscriber = subscriber(&config, move || writer.clone()).unwrap();
    tracing::subscriber::with_default(subscriber, log);
    let bytes = lines.0.lock().unwrap().clone();
    String::from_utf8(bytes).unwrap()
}

#[test]
fn the_filter_chooses_by_module_and_level() {
    let text = logged("info,shard=warn", LogFormat::Text);
    let lines: Vec<&str> = text.lines().collect();
    assert_eq!(lines.len(), 2, "{text}");
    assert!(lines[0].ends_with(" WARN shard: lost leadership shard=3"), "{text}");
    assert!(lines[1].ends_with(" INFO node: started"), "{text}");
    assert_eq!(logged("off", LogFormat::Text), "");
}

#[test]
fn repeated_error_is_logged_once_for_all_subjects() {
    let text = logged_by("info", LogFormat::Text, || {
        for shard in 0..12 {
            for reason in ["no file 17", "no file 18", "no room"] {
                tracing::error!(%shard, reason, "rows cannot be read");
            }
            tracing::info!(shard, "the shard decides");
        }
    });
    let errors: Vec<&str> = text.lines().filter(|line| line.contains("ERROR")).collect();
    assert_eq!(errors.len(), 2, "{text}");
    assert!(errors[0].contains("no file 17") && errors[1].contains("no room"), "{text}");
    assert_eq!(text.lines().count(), 2 + 12, "only errors are deduplicated: {text}");
}

#[test]
fn a_warning_is_logged_once_for_each_node() {
    let text = logged_by("info", LogFormat::Text, || {
        for node in [2, 3, 2] {
            tracing::warn!(node, "a node is unreachable");
        }
    });
    assert!(text.lines().count() == 2 && text.contains("node=2") && text.contains("node=3"), "{text}");
}

#[test]
fn json_lines_are_flat() {
    let text = logged("warn", LogFormat::Json);
    assert_eq!(text.lines().count(), 1, "{text}");
    for part in [r#""level":"WARN""#, r#""message":"lost leadership""#, r#""shard":3"#, r#""target":"shard""#] {
        assert!(text.contains(part), "{part} is not in {text}");
    }
}

#[test]
fn recent_lines_are_kept_for_diagnostics() {
    logged("info,shard=warn", LogFormat::Text);
    let kept = recent().join("\n");
    assert!(kept.contains(r#""message":"lost leadership""#) && kept.contains(r#""shard":3"#), "{kept}");
    assert!(!kept.contains("quiet"), "what is not logged is not kept: {kept}");
}

#[test]
fn error_quotes_an_invalid_filter() {
    let config = LogConfig { filter: "shard=loud".to_owned(), ..LogConfig::default() };
    let error = subscriber(&config, std::io::sink).err().unwrap().to_string();
    assert!(error.starts_with("telemetry.filter is `shard=loud`: expected a comma-separated list"), "{error}");
}
