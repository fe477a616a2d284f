//! Where the configuration comes from, in which order, and how it is shown.

use std::path::Path;

use serde_json::Value;

use super::check::check;
use super::error::ConfigError;
use super::reader::read;
use super::written::{Data, Place, Written};
use super::{Config, aliases, environment, file, secret_files, warnings};

/// A configuration with the origin of each value.
#[derive(Debug, Clone)]
pub struct LoadedConfig {
    /// The effective values.
    pub config: Config,
    written: Written,
}

/// One effective value.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct ConfigRow {
    /// `section.key`.
    pub key: String,
    /// As JSON; secrets are masked.
    pub value: String,
    /// Where it came from.
    pub source: String,
}

impl LoadedConfig {
    /// Reads the file, then the environment, and checks the result. `flags` come last, what nobody says is the default.
    pub fn load(path: Option<&Path>, flags: &[(&str, Value)]) -> Result<Self, ConfigError> {
        let written = path.map_or_else(|| Ok(Written::nothing()), file::read)?;
        Self::over(written, environment(|_| true), flags)
    }

    /// The same without a file, and with `own` in place of the defaults. `own` has no secrets. Of the environment counts what sets a
    /// key that is `heard`.
    pub fn for_trial(own: &Config, heard: impl Fn(&str) -> bool, flags: &[(&str, Value)]) -> Result<Self, ConfigError> {
        let own = serde_json::to_value(own).unwrap_or_default();
        Self::over(Written::from_json(&own, &Place::Default), environment(heard), flags)
    }

    pub(super) fn over(base: Written, environment: Written, flags: &[(&str, Value)]) -> Result<Self, ConfigError> {
        let mut written = aliases::resolve(base)?;
        written.lay_over(aliases::resolve(environment)?);
        for (key, value) in flags {
            written.lay_over(aliases::resolve(Written::from_json(value, &Place::Flag).at(key))?);
        }
        secret_files::read(&mut written, secret_files::credentials_folder().as_deref())?;
        let mut config: Config = read(&written)?;
        check(&config).map_err(|error| error.located(&written))?;
        config.node.advertise_names(|key| match &written.find(&format!("node.{key}"))?.data {
            Data::Text(address) => Some(address.clone()),
            Data::List(_) | Data::Table(_) => None,
        });
        Ok(Self { config, written })
    }

    /// What is written and has no effect, or not the one that was probably meant: a line each, without secrets. A node starts all the
    /// same.
    pub fn warnings(&self) -> Vec<String> {
        warnings::of(&self.config, &self.written).iter().map(ToString::to_string).collect()
    }

    /// Logs the warnings.
    pub fn log_warnings(&self) {
        for warning in self.warnings() {
            tracing::warn!("{warning}");
        }
    }

    /// The effective values, each with its source, in order of their keys.
    pub fn rows(&self) -> Vec<ConfigRow> {
        let mut rows = Vec::new();
        let values = serde_json::to_value(&self.config).unwrap_or_default();
        self.collect("", &values, &mut rows);
        rows
    }

    fn collect(&self, key: &str, value: &Value, rows: &mut Vec<ConfigRow>) {
        if let Value::Object(fields) = value {
            for (name, field) in fields {
                let key = if key.is_empty() { name.clone() } else { format!("{key}.{name}") };
                self.collect(&key, field, rows);
            }
            return;
        }
        rows.push(ConfigRow { key: key.to_owned(), value: without_login(value.to_string()), source: self.source(key) });
    }

    /// Where the value of `key` came from.
    fn source(&self, key: &str) -> String {
        let written = self.written.find(key).or_else(|| self.written.find(&aliases::standard_name(key)?));
        match written.map(|written| &written.place) {
            Some(Place::File { path, .. } | Place::SecretFile { path }) => path.display().to_string(),
            Some(Place::Environment { .. }) => "environment".to_owned(),
            Some(Place::Flag) => "flag".to_owned(),
            Some(Place::Default) | None => "default".to_owned(),
        }
    }
}

fn environment(heard: impl Fn(&str) -> bool) -> Written {
    environment::read(std::env::vars_os(), heard)
}

/// A URL may have a user and a password in it.
fn without_login(value: String) -> String {
    let host = value.split_once("://").and_then(|(_, rest)| rest.split('/').next());
    match host.and_then(|host| host.rsplit_once('@')) {
        Some((login, _)) => value.replacen(&format!("//{login}@"), "//(hidden)@", 1),
        None => value,
    }
}

#[cfg(test)]
mod tests;
